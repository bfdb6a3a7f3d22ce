/* A program with one thread, which can't read its events while it sends: long messages, and then many before it leaves. */
#include <assert.h>
#include <corosync/cpg.h>
#include <unistd.h>

#include "calls.h"

/* One is longer than the daemon reassembles. Like Proxmox VE's file system, the program sends all of them before it reads any. */
static const size_t lengths[] = {5 << 20, 5 << 20, (16 << 20) + 1, 2 << 20, 1 << 20, 1000000, 12 << 20};
static char payload[17 << 20];
static size_t arrived;

static void deliver(cpg_handle_t h, const struct cpg_name *name, uint32_t node, uint32_t pid, void *data, size_t len) {
	assert(len == lengths[arrived++] && !memcmp(data, payload, len));
}

static cs_error_t send_bytes(cpg_handle_t h, size_t len) {
	struct iovec message = {payload, len};

	return cpg_mcast_joined(h, CPG_TYPE_AGREED, &message, 1);
}

int main(void) {
	struct cpg_name group = {4, "bulk"};
	cpg_callbacks_t callbacks = {deliver};
	cs_error_t result;
	cpg_handle_t h;

	for (size_t i = 0; i < sizeof payload; i++)
		payload[i] = i % 251;
	assert(cpg_initialize(&h, &callbacks) == CS_OK && cpg_join(h, &group) == CS_OK);
	for (size_t i = 0; i < COUNT(lengths); i++) {
		while ((result = send_bytes(h, lengths[i])) == CS_ERR_TRY_AGAIN)
			usleep(1000);
		assert(result == CS_OK);
	}
	while (arrived < COUNT(lengths))
		assert(cpg_dispatch(h, CS_DISPATCH_ONE) == CS_OK);
	for (int sent = 0; sent < 20000; sent += result == CS_OK)
		assert((result = send_bytes(h, 64)) == CS_OK || result == CS_ERR_TRY_AGAIN);
	while ((result = cpg_leave(h, &group)) == CS_ERR_TRY_AGAIN) {
	}
	return result != CS_OK;
}
