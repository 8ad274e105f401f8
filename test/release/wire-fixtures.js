// Records the values that a release sends to other processes. Part of write-fixtures.js.
import assert from 'node:assert/strict'
import { Kysely } from 'kysely'
import pg from 'pg'
import { newDatabase, runSql } from './engine-dump.js'
import { accept, LARGE_PAYLOAD, member, recordingConnection } from './peer-exchange.js'
import { importFrom, importModule } from './released-build.js'
import { diskAlarmsOf, POSTGRES_IDENTITY, rowsOf } from './stored-state.js'

/** The frames of both sides of a bulk connection, in hex: the handshake, a message in fragments, and a request. */
export async function writePeerFrames(release) {
  const load = (path) => importModule(release, path)
  const { ByteWriter } = await load('platform/bytes/index.js')
  const { InboundConnection } = await load('server/cluster/peers/connection/inbound-connection.js')
  const { OutboundConnection } = await load('server/cluster/peers/connection/outbound-connection.js')
  const dialler = recordingConnection(ByteWriter)
  const accepter = recordingConnection(ByteWriter)

  let isAnswered = false
  const inbound = accept(InboundConnection, accepter)
  const outbound = new OutboundConnection(dialler, 'bulk', member(1), {
    opened() {
      outbound.pace({ monotonicMs: () => 0, wallMs: () => 0 })
      outbound.message('mq', LARGE_PAYLOAD)
      outbound.request('mq', Uint8Array.of(0, 255), () => (isAnswered = true))
    },
  })
  outbound.begin()

  for (let at = 0; at < dialler.frames().length; at++) {
    const frame = dialler.frames()[at]
    const earlierReplies = accepter.frames().length
    inbound.frame(frame, 0, frame.length)
    for (const reply of accepter.frames().slice(earlierReplies)) outbound.frame(reply, 0, reply.length)
  }
  assert(isAnswered, 'the exchange is complete')

  const hexOf = (connection) => connection.frames().map((frame) => frame.toString('hex'))
  return { sent: hexOf(dialler), replies: hexOf(accepter) }
}

/** A token of `position()`, with what PostgreSQL reports itself: its identity, its timeline, and an LSN before and after. */
export async function writePosition(release, url) {
  const postgres = new pg.Pool({ connectionString: url })
  const [{ id }] = await rowsOf(postgres, POSTGRES_IDENTITY)
  const [{ before, timeline }] = await rowsOf(
    postgres,
    'select pg_current_wal_lsn() - 1 as before, timeline_id as timeline from pg_control_checkpoint()',
  )

  // Only a source with replicas has a position, which it reads from its primary.
  const dialect = (await importFrom(release, 'fenbu/dal')).dialect({ primary: url, replicas: [url] })
  const db = new Kysely({ dialect })
  await db.transaction().execute(async () => {})
  const token = await dialect.position()
  await db.destroy()

  const [{ after }] = await rowsOf(postgres, 'select pg_current_wal_lsn() as after')
  await postgres.end()
  return { token, identity: id.replace('/', '.'), timeline, before, after }
}

/** A token of `position()` on MariaDB, with what the server reports itself: the database's checksum, and its GTIDs before and after a write. */
export async function writeMysqlPosition(release, mysqlUrl) {
  const url = await newDatabase(mysqlUrl)
  const state = 'select crc32(database()) as checksum, @@gtid_binlog_pos as gtids'
  const [{ checksum, gtids: before }] = await runSql(url, state)
  await runSql(url, 'create table item (id int)')

  const dialect = (await importFrom(release, 'fenbu/dal')).dialect({ primary: url, replicas: [url] })
  const db = new Kysely({ dialect })
  await db.transaction().execute(async () => {})
  const token = await dialect.position()
  await db.destroy()

  const [{ gtids: after }] = await runSql(url, state)
  return { token, checksum, before, after }
}

/** The peer group and the message, in hex, with which a member raises its disk alarm and then clears it. */
export async function writeDiskAlarm(release) {
  const { DiskAlarms } = await importModule(release, 'server/broker/cluster/disk-alarms.js')
  const member = diskAlarmsOf(DiskAlarms)
  for (const isLowOnDisk of [true, false]) member.tick(isLowOnDisk)
  return member.sent
}

/** The status request of the backup protocol and a server's reply, in hex. */
export async function writeStatus(release, data) {
  const { REQUEST } = await importModule(release, 'server/backup/requests.js')
  const { backupProtocol } = await importModule(release, 'server/backup/service.js')
  const { openAdminSession } = await importModule(release, 'server/cluster/peers/index.js')
  const server = await (await importFrom(release, 'fenbu/server')).startServer({ port: 0, data })
  const session = await openAdminSession(`127.0.0.1:${server.port}`, backupProtocol, { timeoutMs: 60_000 })

  const request = Buffer.of(REQUEST.STATUS)
  const reply = Buffer.from(await session.request(request))
  session.close()
  await server.close()
  return { request: request.toString('hex'), reply: reply.toString('hex') }
}
