# Sets of sources that several test programs link. The comment `links:` of a unit test names a set by its @name.
#
# A set holds what such a comment may hold: sources, folders that end with a slash, libraries and other sets. !SOURCE leaves a source out.

# $(call expanded,words): the same words, with the members of each set in its place.
expanded = $(foreach w,$(1),$(if $(filter @%,$(w)),$(call expanded,$(or $($(w)),$(error tests/sets.mk has no set $(w)))),$(w)))
# $(call sources,words): the C files that they stand for.
sources = $(call with_generated,$(call with_words,$(call files_of,$(call expanded,$(1)))))
files_of = $(filter-out !% $(patsubst !%,%,$(filter !%,$(1))),$(filter %.c,$(1)) $(call below,$(filter %/,$(1))))
with_generated = $(1) $(if $(filter worker/api/etcd/rpc/proto.c worker/etcdfile/% ctl/etcd/%,$(1)),build/etcd.pb-c.c)
# What writes messages brings the table that respells them.
WORDED = common/conf/% common/diagnosis/% common/net/binding.c common/tls/% ctl/doctor/% daemon/% worker/api/etcd/% worker/backup/% worker/consensus/% worker/http_worker/% \
	worker/offline/% worker/peer/% worker/replica/% worker/standby/%
with_words = $(sort $(1) $(if $(filter common/report/log.c $(WORDED),$(1)),common/report/etcd_words.c))

# --- parts of common/ ---

@buf = common/buf.c common/mem.c
@wire = @buf common/wire.c common/crc.c
@log = @buf common/report/log.c common/clock.c
@limit_lines = @buf common/limits/waits.c common/net/flow.c common/report/log_limit.c
@escape = @buf common/text/escape.c common/text/unicode.c
@text = @buf common/text/unicode.c common/text/text.c common/text/quantity.c common/text/base64.c
@json_string = @text @escape common/text/json_string.c
@addr = @escape common/net/addr.c common/net/addr_input.c common/text/quantity.c common/text/encoding.c common/err.c
@conf = @addr @log common/conf/conf.c common/conf/conf_type.c common/conf/conf_type_word.c common/text/ini_file.c common/wire.c
@conf_file = @conf @disk @wire common/conf/conf_file.c common/conf/conf_input.c common/conf/conf_complete.c \
	common/os/cgroup.c common/os/home.c common/os/memory.c common/os/processors.c
@loop = common/os/loop.c common/os/polling.c common/report/log.c common/clock.c common/mem.c -levent_core
@lanes = @loop common/os/lane.c common/os/lane_thread.c common/os/deputy.c common/os/thread.c
@ipc = @lanes @buf common/ipc/ipc.c common/ipc/ipc_area.c common/ipc/ipc_link.c common/ipc/ipc_shortcut.c common/ipc/ipc_stream.c common/wire.c common/err.c -lnng
@disk = @buf common/format/data_dir.c common/os/disk.c common/os/disk_posix.c common/os/sync_queue.c common/err.c
@tls = @conf common/tls/ common/net/pem.c -lssl -lcrypto

# --- parts of the worker ---

@kv = @wire worker/kv/ common/soft_assert.c -lxxhash
@store = @kv @disk @log worker/store/ common/random.c common/os/random_secret.c common/os/thread.c -ldb
@chain = @kv @log @text worker/backup/chain/ worker/backup/target/target.c worker/raft/ worker/replica/state/apply_entry.c \
	common/format/age_keys.c common/os/random_secret.c common/text/encoding.c common/text/moment.c common/text/timestamp.c \
	common/err.c common/random.c -lcrypto -lzstd
@shipper = $(patsubst %,worker/backup/%.c,shipment shipper shipper_beat shipper_results shipper_state shipper_inspection shipper_reserve \
	stages steady_clock upkeep uploader)
@standby = $(patsubst %,worker/standby/%.c,catch_up lookout rivals standby standby_state)
@identity = @disk @wire $(patsubst %,worker/replica/datadir/%.c,identity checked_file) common/os/random_secret.c common/report/log.c
@new_cluster = @identity @kv worker/replica/datadir/new_cluster.c worker/replica/datadir/cluster_notes.c worker/log/ worker/raft/config.c worker/raft/entry.c common/random.c
# Without the log of messages, which some tests keep in memory (tests/unit/kept_log.c).
@replica = @kv @addr common/format/data_dir.c worker/replica/ worker/raft/ worker/log/ worker/tls/digest.c common/ipc/member.c \
	common/os/ballast.c common/os/disk.c common/os/lane.c common/os/random_secret.c common/os/sync_queue.c \
	@limit_lines common/report/metric.c common/report/status.c \
	common/clock.c common/err.c common/fair_queue.c common/random.c
@connections = @tls @lanes @wire worker/tls/ common/net/byte_stream.c common/net/names.c common/os/random_secret.c \
	common/report/log_limit.c common/report/metric.c
@http = @connections @json_string worker/http/ common/text/url.c common/fair_queue.c @limit_lines -lhttp_parser
# Without its I/O.
@signon = @text @wire $(patsubst %,worker/signon/%.c,issuer_json issuer_url jwt keys signon verdict) worker/kv/format/principal.c worker/kv/txn/op.c \
	common/net/pem.c common/text/encoding.c common/text/json_doc.c @json_string -ljansson -lcrypto
@api = @signon @addr @json_string @log @wire worker/api/ worker/http/message/message.c worker/http/message/authorization.c worker/tls/digest.c worker/kv/format/principal.c worker/kv/txn/op.c \
	common/format/snapshot_file.c common/ipc/hot.c common/ipc/member.c \
	common/report/metric.c common/report/metric_text.c common/report/status.c common/report/status_json.c common/text/json_doc.c \
	common/text/json_scan.c common/text/timestamp.c common/text/url.c -ljansson -lcrypto
# etcd's unary methods without HTTP and gRPC.
@etcd_unary = @wire $(patsubst %,worker/api/etcd/%.c,rpc/error rpc/proto rpc/unary leases/lease \
	$(addprefix cluster/,alarm hash maintenance member_changes members) \
	$(addprefix keys/,overlap paged_txn range range_read ranked results steps txn txn_encode write)) \
	worker/api/operation.c worker/api/pager.c \
	common/ipc/member.c common/net/addr.c common/net/addr_input.c common/report/status.c common/text/unicode.c common/err.c
@http_worker = @http @api @conf_file @ipc worker/http_worker/ worker/kv/txn/txn_walk.c \
	common/os/scheduling.c common/recent.c

# --- the helpers of tests/common, each with what it needs ---

@kv_drive = @kv tests/common/kv_drive.c tests/common/mem_table.c
@kv_case = @kv_drive tests/common/kv_case.c
@kv_leases = @kv_case tests/common/kv_leases.c
@kv_people = @kv_leases tests/common/kv_people.c
@value_dir = worker/store/value_dir.c worker/store/value_file.c
@kv_apart = @kv_drive tests/common/kv_apart.c tests/common/fake_disk.c tests/unit/kept_log.c @value_dir \
	common/os/disk.c common/os/sync_queue.c common/err.c common/random.c
@wal_model = @wire tests/unit/worker/log/wal_model.c tests/common/fake_disk.c tests/unit/kept_log.c worker/log/ worker/raft/entry.c \
	common/os/disk.c common/random.c
@store_case = @store tests/common/store_case.c tests/common/folder.c
@chain_case = @chain tests/common/chain_case.c tests/common/mem_table.c tests/common/mem_target.c worker/backup/upkeep.c
@replica_alone = @replica tests/common/replica_alone.c tests/common/sleep_audit.c tests/common/fake_disk.c tests/common/mem_table.c tests/common/mem_tables.c
@peer_net = @connections tests/common/peer_net.c worker/peer/ worker/replica/base/transport.c common/random.c
@http_served = @http tests/common/http_served.c
@http_role = @http_worker tests/common/http_role.c
@consul_call = @api @kv tests/common/consul_call.c tests/common/etcd_drive.c tests/common/fake_call.c tests/common/mem_table.c
# The checker of histories, without its program.
@linear = $(patsubst %,tests/linear/%.c,linear search memo explain)

# --- the simulator, which takes common/ and tests/common from their archives ---

# What it shares with the consensus worker.
@heart = worker/raft/ worker/kv/ worker/log/ worker/replica/ worker/peer/hello.c worker/tls/digest.c
# Its HTTP workers, for the clients of etcd's API. tests/sim/http_stubs.c stands in for the rest.
@sim_http = worker/api/ $(patsubst %,worker/signon/%.c,issuer_json issuer_url jwt keys signon verdict) worker/http_worker/calls/ \
	$(patsubst %,worker/http_worker/%.c,access/guesses meters/grpc_meter sharing/pacing sharing/seats) \
	$(patsubst %,worker/http/%.c,core exchange message/authorization message/message message/trace) worker/http/sharing/
@sim_backup = common/conf/target_url.c @shipper @standby worker/backup/chain/ worker/backup/target/target.c common/diagnosis/diagnose_shipping.c common/diagnosis/series.c
@sim = @linear @heart @sim_http @sim_backup worker/offline/takeover_files.c @value_dir
