/* The daemon itself through libcfg. */
#include <arpa/inet.h>
#include <corosync/cfg.h>
#include <sys/wait.h>

#include "calls.h"

static void may_stop(corosync_cfg_handle_t h, corosync_cfg_shutdown_flags_t flags) {
	printf("may it stop? flags %d\n", flags);
	CALL(corosync_cfg_replyto_shutdown(h, COROSYNC_CFG_SHUTDOWN_FLAG_NO));
}

static void addresses(corosync_cfg_handle_t h, unsigned node) {
	corosync_cfg_node_address_t list[8];
	int count = 0, result = corosync_cfg_get_node_addrs(h, node, COUNT(list), &count, list);

	printf("addresses of %u: %d", node, result);
	for (int i = 0; result == CS_OK && i < count; i++)
		printf(" %s", inet_ntoa(((struct sockaddr_in *)list[i].address)->sin_addr));
	puts("");
}

static void node(corosync_cfg_handle_t h, unsigned id) {
	struct corosync_cfg_node_status_v1 it;
	int result = corosync_cfg_node_status_get(h, id, CFG_NODE_STATUS_V1, &it);

	printf("node %u: %d", id, result);
	if (result == CS_OK) {
		printf(" version %d node %u reachable %u remote %u external %u", it.version, it.nodeid, it.reachable, it.remote,
		       it.external);
		for (size_t i = 0; i < COUNT(it.link_status); i++)
			if (it.link_status[i].enabled)
				printf(" link %zu connected %u mtu %u from `%s` to `%s`", i, it.link_status[i].connected,
				       it.link_status[i].mtu, it.link_status[i].src_ipaddr, it.link_status[i].dst_ipaddr);
	}
	puts("");
}

/* Asks for a shutdown while another program objects. */
static void ask(corosync_cfg_handle_t asks, corosync_cfg_handle_t objects) {
	int fd;

	CALL(corosync_cfg_fd_get(objects, &fd));
	fflush(stdout);
	if (!fork()) {
		wait_for(fd);
		CALL(corosync_cfg_dispatch(objects, CS_DISPATCH_ALL));
		fflush(stdout);
		_exit(0);
	}
	CALL(corosync_cfg_try_shutdown(asks, COROSYNC_CFG_SHUTDOWN_FLAG_REQUEST));
	wait(NULL);
}

int main(void) {
	corosync_cfg_callbacks_t callbacks = {may_stop};
	corosync_cfg_handle_t h, other;
	unsigned id = 0;
	char **names, **states;
	unsigned count = 0;

	CALL(corosync_cfg_initialize(&h, &callbacks));
	CALL(corosync_cfg_initialize(&other, &callbacks));
	CALL(corosync_cfg_local_get(h, &id));
	printf("node %u\n", id);
	addresses(h, 0);
	addresses(h, 2);
	addresses(h, 99);
	node(h, 1);
	node(h, 2);
	node(h, 99);
	CALL(corosync_cfg_ring_status_get(h, &names, &states, &count));
	for (unsigned i = 0; i < count; i++)
		printf("%s %s\n", names[i], states[i]);
	CALL(corosync_cfg_kill_node(h, 99, "nobody"));
	CALL(corosync_cfg_replyto_shutdown(h, COROSYNC_CFG_SHUTDOWN_FLAG_YES));
	CALL(corosync_cfg_trackstart(other, 0));
	ask(h, other);
	CALL(corosync_cfg_trackstop(other));
	CALL(corosync_cfg_finalize(other));
	CALL(corosync_cfg_finalize(h));
	return 0;
}
