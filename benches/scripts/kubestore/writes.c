/* Clients of etcd's gRPC API that each have one connection and one put under way. They speak just enough HTTP/2 for that, so that they
 * leave the processors to the servers.
 *
 *   writes CLIENTS SECONDS KEYS VALUE_BYTES ADDRESS...
 *
 * The keys are random. With 0 seconds, each key is instead written once. Prints the puts a second, and the median and the 99th percentile
 * of their times in microseconds. Any refused put ends the program with an error. */
#include <arpa/inet.h>
#include <err.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <time.h>
#include <unistd.h>

enum { CLIENTS_MAX = 2000, VALUE_MAX = 8000, PUTS_MAX = 20000000, FRAME_HEADER = 9 };
/* The types of HTTP/2 frames. */
enum { DATA = 0, HEADERS = 1, SETTINGS = 4, PING = 6, WINDOW_UPDATE = 8 };
/* Their flags. */
enum { END_STREAM = 1, ACK = 1, END_HEADERS = 4 };

struct client {
	int socket;
	int stream;       /* The id of the next HTTP/2 stream. */
	int has_response; /* True once the present put has had a message, which a refusal lacks. */
	double asked;     /* When the present put was sent. */
	int received;     /* The number of bytes in `input`. */
	unsigned char input[4096];
};

static struct client clients[CLIENTS_MAX];
static float times[PUTS_MAX];

static double now(void) {
	struct timespec time;
	clock_gettime(CLOCK_MONOTONIC, &time);
	return time.tv_sec + time.tv_nsec / 1e9;
}

/* Writes a frame to `to`, and returns its end. */
static char *frame(char *to, int type, int flags, int stream, const void *body, int len) {
	char head[FRAME_HEADER] = {0, len >> 8, len, type, flags, stream >> 24, stream >> 16, stream >> 8, stream};
	memcpy(to, head, FRAME_HEADER);
	memcpy(to + FRAME_HEADER, body, len);
	return to + FRAME_HEADER + len;
}

static void send_all(struct client *client, const char *start, const char *end) {
	if (write(client->socket, start, end - start) != end - start) err(1, "write");
}

static void put(struct client *client, int key, int value_bytes) {
	/* In HPACK: POST, http, the path, the authority, and the content type. */
	static const char headers[] = "\x83\x86\x04\x14/etcdserverpb.KV/Put\x01\x01x\x0f\x10\x10" "application/grpc";
	char frames[VALUE_MAX + 200], body[VALUE_MAX + 100];
	int len = 16 + value_bytes;
	/* gRPC's prefix of 5 bytes, and a PutRequest with a key of 11 bytes and a value whose length takes 2 bytes. */
	sprintf(body, "%c%c%c%c%c\x0a\x0bkey%08d\x12%c%c%0*d", 0, 0, 0, len >> 8, len, key, value_bytes | 128, value_bytes >> 7, value_bytes, 0);
	char *end = frame(frames, HEADERS, END_HEADERS, client->stream, headers, sizeof headers - 1);
	end = frame(end, DATA, END_STREAM, client->stream, body, 5 + len);
	client->stream += 2;
	client->has_response = 0;
	client->asked = now();
	send_all(client, frames, end);
}

/* Reads what has arrived. Returns true if the put is complete. */
static int receive(struct client *client) {
	unsigned char *input = client->input;
	int count = read(client->socket, input + client->received, sizeof client->input - client->received), is_complete = 0;
	if (count <= 0) errx(1, "a server has closed its connection");
	client->received += count;
	while (client->received >= FRAME_HEADER) {
		int len = FRAME_HEADER + (input[1] << 8 | input[2]), type = input[3], flags = input[4];
		char answer[32];
		if (client->received < len) break;
		client->has_response |= type == DATA;
		is_complete |= type == HEADERS && flags & END_STREAM;
		if ((type == SETTINGS || type == PING) && !(flags & ACK))
			send_all(client, answer, frame(answer, type, ACK, 0, input + FRAME_HEADER, type == PING ? 8 : 0));
		client->received -= len;
		memmove(input, input + len, client->received);
	}
	if (is_complete && !client->has_response) errx(1, "a server has refused a put");
	return is_complete;
}

static void connect_to(struct client *client, const char *address, int poller) {
	struct sockaddr_in to = {AF_INET, htons(2379), {inet_addr(address)}};
	char preface[64] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
	client->socket = socket(AF_INET, SOCK_STREAM, 0);
	client->stream = 1;
	if (connect(client->socket, (void *)&to, sizeof to)) err(1, "%s", address);
	setsockopt(client->socket, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
	/* The window for responses is made so large that it never has to be renewed. */
	send_all(client, preface, frame(frame(preface + 24, SETTINGS, 0, 0, "", 0), WINDOW_UPDATE, 0, 0, "\x7f\0\0\0", 4));
	epoll_ctl(poller, EPOLL_CTL_ADD, client->socket, &(struct epoll_event){EPOLLIN, {client}});
}

static int ascending(const void *one, const void *other) {
	return (*(float *)one > *(float *)other) - (*(float *)one < *(float *)other);
}

int main(int argc, char **argv) {
	if (argc < 6) errx(2, "usage: writes CLIENTS SECONDS KEYS VALUE_BYTES ADDRESS...");
	int count = atoi(argv[1]), seconds = atoi(argv[2]), keys = atoi(argv[3]), value_bytes = atoi(argv[4]), poller = epoll_create1(0);
	int sent = 0, done = 0;
	if (count < 1 || count > CLIENTS_MAX || keys < count || value_bytes < 1 || value_bytes > VALUE_MAX) errx(2, "a number is out of range");
	for (int i = 0; i < count; i++) connect_to(&clients[i], argv[5 + i % (argc - 5)], poller);
	double begin = now();
	for (; sent < count; sent++) put(&clients[sent], sent, value_bytes);
	while (done < sent) {
		struct epoll_event events[256];
		int ready = epoll_wait(poller, events, 256, 20000);
		if (ready <= 0) errx(1, "no answer for 20 s");
		for (int i = 0; i < ready; i++) {
			struct client *client = events[i].data.ptr;
			if (!receive(client)) continue;
			times[done++] = (now() - client->asked) * 1e6;
			if (seconds ? now() < begin + seconds && sent < PUTS_MAX : sent < keys) {
				put(client, seconds ? random() % keys : sent, value_bytes);
				sent++;
			}
		}
	}
	double rate = done / (now() - begin);
	qsort(times, done, sizeof *times, ascending);
	printf("%.0f %.0f %.0f\n", rate, times[done / 2], times[done / 100 * 99]);
}
