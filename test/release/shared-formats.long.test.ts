// The formats that the processes of two versions exchange, or must both declare in the same way.
import { describe, expect, it, onTestFinished } from 'vitest'
import { mysqlReplication } from '../../src/dal/engines/mysql-replication.ts'
import { postgresReplication } from '../../src/dal/engines/postgres-replication.ts'
import { route } from '../../src/dal/index.ts'
import * as mq from '../../src/mq/index.ts'
import { ByteWriter } from '../../src/platform/bytes/index.ts'
import { backupProtocol } from '../../src/server/backup/service.ts'
import { DiskAlarms } from '../../src/server/broker/cluster/disk-alarms.ts'
import { InboundConnection } from '../../src/server/cluster/peers/connection/inbound-connection.ts'
import { readPeerFrame } from '../../src/server/cluster/peers/connection/peer-frames.ts'
import { openAdminSession } from '../../src/server/cluster/peers/index.ts'
import * as server from '../../src/server/index.ts'
import { recorded, releasesWith } from './fixture-directory.ts'
import { accept, LARGE_PAYLOAD, recordingConnection } from './peer-exchange.js'
import { LATEST_RELEASE } from './released-build.js'
import { diskAlarmsOf } from './stored-state.js'
import { subscriptionTopology } from './subscription-topology.js'

describe.each(releasesWith('position'))('with the recordings of %s', (release) => {
  it('a replica has reached a position token only with its database, its LSN and its timeline', async () => {
    const { token, identity, timeline, before, after } = recorded(release, 'position')
    const isReachedAt = async (...replayed) => {
      const replica = { query: async () => ({ rows: [[...replayed, null]] }) }
      return (await postgresReplication.replayOf(replica)).hasReached(token)
    }

    expect(() => route({ after: token })).not.toThrow()
    expect(await isReachedAt(identity, after, timeline)).toBe(true)
    expect(await isReachedAt(identity, before, timeline)).toBe(false)
    expect(await isReachedAt(identity, after, timeline - 1)).toBe(false)
    expect(await isReachedAt('1.1', after, timeline)).toBe(false)
  })

  it('subscriptions declare the same owner exchanges, delay queues and temporary retry queues', async () => {
    const released = recorded(release, 'subscriptions')
    for (const [kind, entries] of Object.entries(await subscriptionTopology(mq, server)))
      for (const entry of released[kind]) expect(entries, kind).toContainEqual(expect.objectContaining(entry))
  })
})

it.each(releasesWith('mysql-position'))(
  'a replica of MariaDB has reached a position token of %s only with its database and its GTIDs',
  async (release) => {
    const { token, checksum, before, after } = recorded(release, 'mysql-position')
    const isReachedAt = async (...applied) => {
      const replica = { query: async () => ({ rows: [[...applied, '', 1, 0]] }) }
      return (await mysqlReplication.replayOf(replica)).hasReached(token)
    }

    expect(() => route({ after: token })).not.toThrow()
    expect(await isReachedAt(checksum, after)).toBe(true)
    expect(await isReachedAt(checksum, before)).toBe(false)
    expect(await isReachedAt(checksum + 1, after)).toBe(false)
  },
)

describe('with the messages of the latest release', () => {
  it('a member accepts the handshake, assembles the fragments, and replies with the same bytes', async () => {
    const { sent, replies } = recorded(LATEST_RELEASE, 'peer-frames')
    const [preface, ...frames] = sent.map((hex) => Buffer.from(hex, 'hex'))
    expect(frames.map((frame) => readPeerFrame(frame, 0, frame.length).type)).toContain('fragment')

    const connection = recordingConnection(ByteWriter)
    const messages = []
    const inbound = accept(InboundConnection, connection, messages)
    for (const frame of [preface, ...frames]) inbound.frame(frame, 0, frame.length)

    expect(messages).toMatchObject([{ kind: 'bulk', nodeId: 'node-1', group: 'mq' }])
    expect(Buffer.compare(messages[0].payload, LARGE_PAYLOAD)).toBe(0)
    expect(connection.frames().map((frame) => frame.toString('hex'))).toEqual(replies)
  })

  it('a member raises and clears a disk alarm in the same way, and obeys that of another member', () => {
    const messages = recorded(LATEST_RELEASE, 'disk-alarm')
    const member = diskAlarmsOf(DiskAlarms)
    for (const isLowOnDisk of [true, false]) member.tick(isLowOnDisk)
    expect(member.sent).toEqual(messages)

    const lowMembers = messages.map(([group, hex]) => {
      member.groups[group].message('node-2', Buffer.from(hex, 'hex'))
      member.tick(false)
      return member.others
    })
    expect(lowMembers).toEqual([['second:1'], []])
  })

  it('a server replies to the status request with the same fields', async () => {
    const { request, reply } = recorded(LATEST_RELEASE, 'status')
    const running = await server.startServer({ port: 0, temporary: true })
    onTestFinished(() => running.close())
    const session = await openAdminSession(`127.0.0.1:${running.port}`, backupProtocol, { timeoutMs: 60_000 })
    onTestFinished(session.close)

    const decode = (bytes) => [bytes[0], JSON.parse(new TextDecoder().decode(bytes.subarray(1)))]
    const [code, status] = decode(Buffer.from(reply, 'hex'))
    const disk = Object.fromEntries(Object.keys(status.disk).map((name) => [name, expect.any(Number)]))
    expect(decode(await session.request(Buffer.from(request, 'hex')))).toMatchObject([
      code,
      { ...status, nodeId: expect.any(String), disk },
    ])
  })
})
