/* Joins the group of this name, and stays. */
#include <corosync/cpg.h>

#include "calls.h"

int main(int argc, char **argv) {
	struct cpg_name group = {strlen(argv[1])};
	cpg_callbacks_t callbacks = {0};
	cpg_handle_t h;

	strcpy(group.value, argv[1]);
	CALL(cpg_initialize(&h, &callbacks));
	CALL(cpg_join(h, &group));
	return cpg_dispatch(h, CS_DISPATCH_BLOCKING);
}
