/* The quorum state through libquorum, with both kinds of events. */
#include <corosync/quorum.h>

#include "calls.h"

static void state(quorum_handle_t h, uint32_t quorate, uint64_t seq, uint32_t count, uint32_t *nodes) {
	printf("state: quorate %u", quorate);
	print_nodes("members", nodes, count);
	puts("");
}

static void state_v1(quorum_handle_t h, uint32_t quorate, struct quorum_ring_id ring, uint32_t count, const uint32_t *nodes) {
	printf("state: quorate %u, ring of %u", quorate, ring.nodeid);
	print_nodes("members", nodes, count);
	puts("");
}

static void nodes_v1(quorum_handle_t h, struct quorum_ring_id ring, uint32_t count, const uint32_t *nodes, uint32_t joined_count,
		     const uint32_t *joined, uint32_t left_count, const uint32_t *left) {
	printf("nodes: ring of %u", ring.nodeid);
	print_nodes("members", nodes, count);
	print_nodes("joined", joined, joined_count);
	print_nodes("left", left, left_count);
	puts("");
}

int main(void) {
	quorum_callbacks_t callbacks = {state};
	quorum_model_v1_data_t v1 = {QUORUM_MODEL_V1, state_v1, nodes_v1};
	quorum_handle_t h;
	uint32_t type = 9;
	int quorate = 9;

	CALL(quorum_initialize(&h, &callbacks, &type));
	CALL(quorum_getquorate(h, &quorate));
	printf("type %u quorate %d\n", type, quorate);
	CALL(quorum_trackstart(h, CS_TRACK_CURRENT));
	CALL(quorum_dispatch(h, CS_DISPATCH_ALL));
	CALL(quorum_trackstart(h, CS_TRACK_CHANGES));
	CALL(quorum_trackstart(h, CS_TRACK_CHANGES));
	CALL(quorum_dispatch(h, CS_DISPATCH_ALL));
	CALL(quorum_trackstop(h));
	CALL(quorum_trackstop(h));
	CALL(quorum_finalize(h));

	CALL(quorum_model_initialize(&h, QUORUM_MODEL_V1, (quorum_model_data_t *)&v1, &type, NULL));
	CALL(quorum_trackstart(h, CS_TRACK_CHANGES_ONLY));
	CALL(quorum_dispatch(h, CS_DISPATCH_ALL));
	CALL(quorum_trackstart(h, CS_TRACK_CURRENT));
	CALL(quorum_dispatch(h, CS_DISPATCH_ALL));
	CALL(quorum_finalize(h));
	return 0;
}
