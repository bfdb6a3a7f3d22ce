/* Joins a group, and waits for the end of its input. Then sends many numbered messages, and expects all of them back in order. */
#include <assert.h>
#include <corosync/cpg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { MESSAGES = 15000 };
static int arrived;

static void deliver(cpg_handle_t h, const struct cpg_name *name, uint32_t node, uint32_t pid, void *data, size_t len) {
	assert(len == sizeof arrived && !memcmp(data, &arrived, len));
	arrived++;
}

int main(void) {
	struct cpg_name group = {7, "backlog"};
	cpg_callbacks_t callbacks = {deliver};
	cs_error_t result;
	cpg_handle_t h;

	assert(cpg_initialize(&h, &callbacks) == CS_OK && cpg_join(h, &group) == CS_OK);
	assert(cpg_dispatch(h, CS_DISPATCH_ONE) == CS_OK);
	assert(write(1, "\n", 1) == 1 && getchar() == EOF);
	for (int sent = 0; sent < MESSAGES; sent += result == CS_OK) {
		struct iovec message = {&sent, sizeof sent};

		result = cpg_mcast_joined(h, CPG_TYPE_AGREED, &message, 1);
		assert(result == CS_OK || result == CS_ERR_TRY_AGAIN);
	}
	while (arrived < MESSAGES)
		assert(cpg_dispatch(h, CS_DISPATCH_ONE) == CS_OK);
}
