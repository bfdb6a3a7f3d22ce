/* Votes through libvotequorum, also as a quorum device. */
#include <corosync/votequorum.h>

#include "calls.h"

static votequorum_ring_id_t ring;

static void state(votequorum_handle_t h, uint64_t context, uint32_t quorate, uint32_t count, votequorum_node_t nodes[]) {
	printf("state: context %lu quorate %u:", context, quorate);
	/* corosync returns them unsorted. */
	for (uint32_t id = 0; id < 10; id++)
		for (uint32_t i = 0; i < count; i++)
			if (nodes[i].nodeid == id)
				printf(" %u is %u", id, nodes[i].state);
	puts("");
}

static void expected(votequorum_handle_t h, uint64_t context, uint32_t votes) {
	printf("expected: context %lu votes %u\n", context, votes);
}

static void nodes(votequorum_handle_t h, uint64_t context, votequorum_ring_id_t id, uint32_t count, uint32_t list[]) {
	printf("nodes: context %lu, ring of %u", context, id.nodeid);
	print_nodes("members", list, count);
	puts("");
	ring = id;
}

static void info(votequorum_handle_t h, unsigned node) {
	struct votequorum_info it;
	int result = votequorum_getinfo(h, node, &it);

	printf("info of %u: %d", node, result);
	if (result == CS_OK)
		printf(" node %u state %u votes %u expected %u highest %u total %u quorum %u flags %u device %u `%s`", it.node_id,
		       it.node_state, it.node_votes, it.node_expected_votes, it.highest_expected, it.total_votes, it.quorum, it.flags,
		       it.qdevice_votes, it.qdevice_name);
	puts("");
}

int main(void) {
	votequorum_callbacks_t callbacks = {state, expected, nodes};
	votequorum_handle_t h;
	votequorum_ring_id_t other = {9, 9};
	struct votequorum_info it;
	int fd;

	CALL(votequorum_initialize(&h, &callbacks));
	CALL(votequorum_fd_get(h, &fd));
	info(h, 0);
	info(h, 2);
	info(h, 99);
	CALL(votequorum_trackstop(h));
	CALL(votequorum_trackstart(h, 5, CS_TRACK_CHANGES));
	CALL(votequorum_trackstart(h, 5, CS_TRACK_CHANGES));
	CALL(votequorum_dispatch(h, CS_DISPATCH_ALL));
	CALL(votequorum_setexpected(h, 1));
	CALL(votequorum_setexpected(h, 9));
	CALL(votequorum_setexpected(h, 4));
	wait_for(fd);
	CALL(votequorum_dispatch(h, CS_DISPATCH_ONE));
	CALL(votequorum_setexpected(h, 3));
	CALL(votequorum_setvotes(h, 99, 1));
	CALL(votequorum_trackstop(h));

	CALL(votequorum_qdevice_poll(h, "device", 1, ring));
	CALL(votequorum_qdevice_master_wins(h, "device", 1));
	CALL(votequorum_qdevice_unregister(h, "device"));
	CALL(votequorum_qdevice_register(h, "device"));
	CALL(votequorum_qdevice_register(h, "device"));
	CALL(votequorum_qdevice_register(h, "another"));
	CALL(votequorum_qdevice_poll(h, "device", 1, other));
	CALL(votequorum_qdevice_poll(h, "another", 1, ring));
	CALL(votequorum_qdevice_poll(h, "device", 1, ring));
	CALL(votequorum_qdevice_master_wins(h, "device", 0));
	/* The node's earlier messages about the device still come back, and hide the vote until the last one has. */
	do
		votequorum_getinfo(h, 0, &it);
	while (!(it.flags & VOTEQUORUM_INFO_QDEVICE_CAST_VOTE));
	info(h, 0);
	CALL(votequorum_qdevice_update(h, "another", "third"));
	CALL(votequorum_qdevice_unregister(h, "another"));
	CALL(votequorum_qdevice_unregister(h, "device"));
	CALL(votequorum_setvotes(h, 2, 90));
	CALL(votequorum_finalize(h));
	return 0;
}
