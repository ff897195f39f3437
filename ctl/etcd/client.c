#include "ctl/etcd/client.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/text/encoding.h"
#include "ctl/client/endpoints.h"
#include "ctl/etcd/rpc.h"
#include "ctl/cli/options.h"
#include "ctl/io/output.h"

#define SEPARATORS ",; \t\r\n"
#define PAUSE_US 200000
#define PASSWORD_VARIABLE "ETCDCTL_PASSWORD"

static const struct {
	const char *path;
	const ProtobufCMessageDescriptor *response;
} etcd_methods[] = {
	[METHOD_AUTHENTICATE] = { "/etcdserverpb.Auth/Authenticate",
	    &etcd__authenticate_response__descriptor },
	[METHOD_USERS] = { "/etcdserverpb.Auth/UserList", &etcd__users_response__descriptor },
	[METHOD_ROLES] = { "/etcdserverpb.Auth/RoleList", &etcd__roles_response__descriptor },
	[METHOD_SNAPSHOT] = { "/etcdserverpb.Maintenance/Snapshot", &etcd__snapshot_response__descriptor },
	[METHOD_RANGE] = { "/etcdserverpb.KV/Range", &etcd__range_response__descriptor },
	[METHOD_WATCH] = { "/etcdserverpb.Watch/Watch", &etcd__watch_response__descriptor },
	[METHOD_LEASES] = { "/etcdserverpb.Lease/LeaseLeases", &etcd__lease_leases_response__descriptor },
	[METHOD_TIME_TO_LIVE] = { "/etcdserverpb.Lease/LeaseTimeToLive",
	    &etcd__lease_time_to_live_response__descriptor },
};

/* What all clients share. */
static struct {
	struct endpoint endpoints[ENDPOINTS_MOST];
	size_t count;
	size_t good; /* the endpoint that has answered last */
	bool reached; /* some member has answered, so failures are retried until --timeout */
	uint64_t cluster;
} members;

struct etcd_client {
	struct rpc_channel *channel; /* NULL: not connected */
	size_t at; /* its endpoint */
	struct buf token;
	size_t failures; /* since the last success */
	struct instant give_up;
};

struct etcd_call {
	struct etcd_client *client;
	enum etcd_method method;
	struct rpc *rpc;
	ProtobufCMessage *message; /* the last piece */
};

/* --- endpoints --- */

static void add_etcd_endpoint(struct bytes text)
{
	struct endpoint *e = &members.endpoints[members.count];

	if ((text = encoding_strip(text)).size == 0)
		return;
	if (members.count++ == ENDPOINTS_MOST)
		quit(EXIT_USAGE, "more than %d etcd endpoints were given", ENDPOINTS_MOST);
	if (text.data[text.size - 1] == '/')
		text.size--;
	if (!endpoint_parse(text, e) || e->kind == ENDPOINT_UNIX || e->addr.host[0] == '\0')
		quit(EXIT_USAGE,
		    "the etcd endpoint \"%.*s\" must have the form http://HOST:PORT or https://HOST:PORT",
		    (int)text.size, text.data);
}

void etcd_clients_set_endpoints(const char *list)
{
	for (size_t size; (size = strcspn(list += strspn(list, SEPARATORS), SEPARATORS)) > 0; list += size)
		add_etcd_endpoint(bytes_of(list, size));
	if (members.count == 0)
		quit(EXIT_USAGE, "the list of etcd's endpoints is empty");
}

uint64_t etcd_clients_cluster(void)
{
	return members.cluster;
}

/* "etcd at HOST:PORT". Static memory. */
static const char *name_etcd_member(const struct etcd_client *client)
{
	static char text[300];
	struct bytes address = members.endpoints[client->at].bare;

	snprintf(text, sizeof(text), "etcd at %.*s", (int)address.size, address.data);
	return text;
}

/* --- failures --- */

void etcd_client_note_success(struct etcd_client *client)
{
	client->failures = 0;
	members.good = client->at;
}

static void disconnect_etcd_client(struct etcd_client *client)
{
	rpc_channel_close(client->channel);
	client->channel = NULL;
}

void etcd_client_note_failure(struct etcd_client *client, const char *why)
{
	/* Until some member has answered, each gets a second try with etcdctl's variables. */
	if (!members.reached && connection_toggle_variables()) {
		disconnect_etcd_client(client);
		return;
	}
	if (client->failures++ == 0)
		client->give_up = instant_add(clock_now(), option_span(OPT_TIMEOUT));
	if (client->failures >= members.count &&
	    (!members.reached || instant_passed(client->give_up, clock_now())))
		quit(EXIT_UNAVAILABLE, "%s: %s", name_etcd_member(client), why);
	if (client->failures <= members.count)
		remark("%s: %s; trying again", name_etcd_member(client), why);
	else
		usleep(PAUSE_US);
	disconnect_etcd_client(client);
	client->at = (client->at + 1) % members.count;
}

static bool is_passing_failure(uint64_t code, const char *why)
{
	/* A new connection signs in again. */
	if (code == RPC_UNAUTHENTICATED || strstr(why, "auth store is old") != NULL)
		return option_given(OPT_USER);
	return code == RPC_UNAVAILABLE || code == RPC_DEADLINE_EXCEEDED || code == RPC_CANCELLED ||
	       code == RPC_RESOURCE_EXHAUSTED || code == RPC_INTERNAL || code == RPC_UNKNOWN;
}

/* etcd's clients tell its errors by their texts, because the codes are too coarse. */
static enum call_result classify_etcd_status(struct etcd_call *c)
{
	const char *why = rpc_why(c->rpc), *member = name_etcd_member(c->client);
	uint64_t code = rpc_status(c->rpc);

	if (code == RPC_OK) {
		if (c->method != METHOD_AUTHENTICATE)
			etcd_client_note_success(c->client);
		return CALL_END;
	}
	members.reached |= strncmp(why, "etcdserver:", strlen("etcdserver:")) == 0;
	if (c->method == METHOD_AUTHENTICATE && strstr(why, "authentication is not enabled") != NULL)
		return CALL_END;
	if (c->method == METHOD_RANGE && strstr(why, "required revision has been compacted") != NULL)
		return CALL_COMPACTED;
	if (strstr(why, "authentication failed") != NULL)
		quit(EXIT_DENIED, "%s: %s", member, why);
	if (code == RPC_PERMISSION_DENIED || strstr(why, "user name is empty") != NULL)
		quit(EXIT_DENIED, "%s: %s; give --user with a user who may read all keys", member, why);
	if (!is_passing_failure(code, why))
		quit(EXIT_FAILED, "%s: %s", member, why);
	etcd_client_note_failure(c->client, why);
	return CALL_FAILURE;
}

/* --- responses --- */

/* Each response begins with a header. */
static void check_etcd_cluster(const struct etcd_call *c)
{
	const ProtobufCFieldDescriptor *field =
	    protobuf_c_message_descriptor_get_field(c->message->descriptor, 1);
	const Etcd__Header *header = *(Etcd__Header *const *)((const char *)c->message + field->offset);

	if (header == NULL || header->cluster_id == 0)
		return;
	if (members.cluster != 0 && header->cluster_id != members.cluster)
		quit(EXIT_COMPACTED,
		    "%s belongs to another cluster (%016" PRIx64
		    "), not the one that this command started with (%016" PRIx64 ")",
		    name_etcd_member(c->client), header->cluster_id, members.cluster);
	members.cluster = header->cluster_id;
}

enum call_result etcd_call_poll(struct etcd_call *c, struct span wait, struct response_piece *out)
{
	struct piece piece;
	enum rpc_result result = rpc_read(c->rpc, wait, &piece);

	if (result != RPC_PIECE)
		return result == RPC_SILENT ? CALL_SILENCE : classify_etcd_status(c);
	protobuf_c_message_free_unpacked(c->message, NULL);
	c->message = protobuf_c_message_unpack(
	    etcd_methods[c->method].response, NULL, piece.fields.size, piece.fields.data);
	if (c->message == NULL)
		quit(EXIT_FAILED, "%s: its response is malformed", name_etcd_member(c->client));
	members.reached = true;
	check_etcd_cluster(c);
	*out = (struct response_piece){ c->message, piece.last };
	return CALL_PIECE;
}

enum call_result etcd_call_receive(struct etcd_call *c, struct response_piece *out)
{
	enum call_result outcome = etcd_call_poll(c, option_span(OPT_TIMEOUT), out);

	if (outcome != CALL_SILENCE)
		return outcome;
	etcd_client_note_failure(c->client, "no response within --timeout");
	return CALL_FAILURE;
}

void etcd_call_end(struct etcd_call *c)
{
	if (c == NULL)
		return;
	protobuf_c_message_free_unpacked(c->message, NULL);
	rpc_free(c->rpc);
	free(c);
}

/* --- requests --- */

static struct etcd_call *start_etcd_call(
    struct etcd_client *client, enum etcd_method method, const ProtobufCMessage *request)
{
	size_t size = protobuf_c_message_get_packed_size(request);
	struct etcd_call *c = xmalloc(sizeof(*c));
	uint8_t *packed = xmalloc(size + 1);

	protobuf_c_message_pack(request, packed);
	*c = (struct etcd_call){ .client = client, .method = method };
	c->rpc = rpc_start(client->channel, etcd_methods[method].path, method == METHOD_WATCH,
	    buf_bytes(&client->token), bytes_of(packed, size));
	free(packed);
	return c;
}

static Etcd__AuthenticateRequest make_sign_in(void)
{
	Etcd__AuthenticateRequest request = ETCD__AUTHENTICATE_REQUEST__INIT;
	const char *user = option_text(OPT_USER), *password = getenv(PASSWORD_VARIABLE);
	const char *colon = password != NULL && *password != '\0' ? NULL : strchr(user, ':');

	if (colon != NULL)
		password = colon + 1;
	if (password == NULL)
		quit(EXIT_USAGE, "--user needs a password: set " PASSWORD_VARIABLE ", or give NAME:PASSWORD");
	request.name =
	    (ProtobufCBinaryData){ colon != NULL ? (size_t)(colon - user) : strlen(user), (uint8_t *)user };
	request.password = (ProtobufCBinaryData){ strlen(password), (uint8_t *)password };
	return request;
}

static void sign_in_to_etcd(struct etcd_client *client)
{
	Etcd__AuthenticateRequest request = make_sign_in();
	struct response_piece piece;
	struct etcd_call *c;

	buf_clear(&client->token);
	c = start_etcd_call(client, METHOD_AUTHENTICATE, &request.base);
	while (etcd_call_receive(c, &piece) == CALL_PIECE) {
		/* NOLINTNEXTLINE(clang-analyzer-core.uninitialized.Assign): only a piece that was set gives CALL_PIECE */
		const Etcd__AuthenticateResponse *response = piece.message;

		buf_clear(&client->token);
		buf_append(&client->token, bytes_of(response->token.data, response->token.len));
	}
	etcd_call_end(c);
}

struct etcd_call *etcd_call_start(
    struct etcd_client *client, enum etcd_method method, const ProtobufCMessage *request)
{
	while (client->channel == NULL) {
		SCOPED_BUF why = { 0 };
		struct endpoint *e;

		if (client->failures == 0)
			client->at = members.good;
		e = &members.endpoints[client->at];
		if (connection_choose_scheme(e, option_span(OPT_TIMEOUT), &why))
			client->channel = rpc_channel_open(e, option_span(OPT_TIMEOUT), &why);
		if (client->channel == NULL)
			etcd_client_note_failure(client, buf_text(&why));
		else if (option_given(OPT_USER))
			sign_in_to_etcd(client);
	}
	return start_etcd_call(client, method, request);
}

enum err etcd_client_ask_once(struct etcd_client *client, enum etcd_method method,
    void (*take)(void *arg, const void *message), void *arg)
{
	Etcd__Empty request = ETCD__EMPTY__INIT;
	struct etcd_call *c = etcd_call_start(client, method, &request.base);
	enum rpc_result result;
	enum err e = ERR_IO;
	struct piece piece;

	while ((result = rpc_read(c->rpc, option_span(OPT_TIMEOUT), &piece)) == RPC_PIECE) {
		ProtobufCMessage *m = protobuf_c_message_unpack(
		    etcd_methods[method].response, NULL, piece.fields.size, piece.fields.data);

		if (m != NULL)
			take(arg, m);
		protobuf_c_message_free_unpacked(m, NULL);
	}
	if (result == RPC_ENDED && rpc_status(c->rpc) == RPC_OK)
		e = ERR_OK;
	else if (result == RPC_ENDED && rpc_status(c->rpc) == RPC_PERMISSION_DENIED)
		e = ERR_FORBIDDEN;
	etcd_call_end(c);
	return e;
}

struct etcd_client *etcd_client_new(void)
{
	return xcalloc(1, sizeof(struct etcd_client));
}

void etcd_client_free(struct etcd_client *client)
{
	rpc_channel_close(client->channel);
	buf_free(&client->token);
	free(client);
}
