/* Sends long messages while another process keeps joining the group. */
#include <assert.h>
#include <corosync/cpg.h>

#include "calls.h"

static char payload[40 << 20];

static cs_error_t send_bytes(cpg_handle_t h, size_t len) {
	struct iovec message = {payload, len};
	cs_error_t result = cpg_mcast_joined(h, CPG_TYPE_AGREED, &message, 1);

	assert(cpg_dispatch(h, CS_DISPATCH_ALL) == CS_OK);
	return result;
}

int main(void) {
	struct cpg_name group = {4, "long"};
	cpg_callbacks_t callbacks = {0};
	pid_t parent = getpid();
	cpg_handle_t h;

	if (fork() == 0) {
		while (getppid() == parent && cpg_initialize(&h, &callbacks) == CS_OK) {
			cpg_join(h, &group);
			cpg_finalize(h);
			usleep(5000);
		}
		return 0;
	}
	assert(cpg_initialize(&h, &callbacks) == CS_OK && cpg_join(h, &group) == CS_OK);
	/* The daemon doesn't reassemble this message, so the new member would miss it. */
	for (int attempt = 0; send_bytes(h, sizeof payload) != CS_ERR_INTERRUPT; attempt++)
		assert(attempt < 5);
	return send_bytes(h, 12 << 20) != CS_OK;
}
