// The formats that the processes of two versions exchange, or must both declare in the same way.
import { describe, expect, it, onTestFinished } from 'vitest'
import { postgresReplication } from '../../src/dal/engines/postgres-replication.ts'
import { route } from '../../src/dal/index.ts'
import * as mq from '../../src/mq/index.ts'
import { ByteWriter } from '../../src/platform/bytes/index.ts'
import { InboundConnection } from '../../src/server/cluster/peers/connection/inbound-connection.ts'
import { readPeerFrame } from '../../src/server/cluster/peers/connection/peer-frames.ts'
import * as server from '../../src/server/index.ts'
import { unpack } from './fixture-directory.ts'
import { accept, LARGE_PAYLOAD, recordingConnection } from './peer-exchange.js'
import { releasesSince } from './released-build.js'
import { subscriptionTopology } from './subscription-topology.js'

describe.each(releasesSince('d5e4cd65'))('with the recordings of %s', (release) => {
  const recorded = async (name) => (await unpack(release, name, onTestFinished)).expected

  it('a member accepts the handshake, assembles the fragments, and replies with the same bytes', async () => {
    const { sent, replies } = await recorded('peer-frames')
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

  it('a replica has reached a position token only with its database, its LSN and its timeline', async () => {
    const { token, identity, timeline, before, after } = await recorded('position')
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
    const released = await recorded('subscriptions')
    for (const [kind, entries] of Object.entries(await subscriptionTopology(mq, server)))
      for (const entry of released[kind]) expect(entries, kind).toContainEqual(expect.objectContaining(entry))
  })
})
