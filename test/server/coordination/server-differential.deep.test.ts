import { afterAll, beforeAll, expect, it } from 'vitest'
import {
  type AnyOperation,
  type JuteType,
  OPEN_ACL,
  operations as op,
  RESERVED_XID,
} from '../../../src/protocols/zookeeper/index.ts'
import { startEmbedded } from '../../coordination/embedded-engine.ts'
import { firstSeed } from '../../effort.ts'
import { fourLetterWord, startRealZooKeeper } from '../../interop/real-zookeeper.ts'
import { anyOrder, type Request, rebased, upToAcl } from './compared.ts'
import { described, type Random, randomFrom, randomRequest, shown } from './random-requests.ts'
import { frameOf, type Hello, RawClient } from './raw-client.ts'

const ACTIONS = Number(process.env['FENBU_ACTIONS'] ?? 400)
const SLOTS = 4
const BATCH_MAX = 12
/** An operation that no server has. */
const NO_OPERATION = 4_242
/** Of both servers: sessions may be as short as two of them, and are as long as twenty. */
const TICK_MS = 500
/** A node of the session that ends next because its client is silent. */
const LAST_NODE = '/last-node'
/** Time for which the other clients are idle while one session expires. */
const PING_EVERY_MS = 200

/** What all connections of a server are made to do; both servers get the same. */
type Action =
  | { readonly type: 'open'; readonly slot: number; readonly hello: Hello }
  | { readonly type: 'resume'; readonly slot: number; readonly paths: readonly string[] }
  | { readonly type: 'expire'; readonly slot: number }
  | {
      readonly type: 'batch'
      readonly slot: number
      readonly requests: readonly Request[]
      readonly end?: number
    }
  | { readonly type: 'outsider'; readonly hello: Hello }

interface Slot {
  client: RawClient
  readonly sessionId: bigint
  readonly password: Uint8Array
  lastZxid: bigint
  /** Packets that arrived during a wait for a different one. */
  readonly kept: unknown[]
}

/** One server under test, and what it was seen to send. */
class Side {
  readonly #port: number
  /** What its zxids count from. */
  readonly #zxidBase: bigint
  readonly #slots: (Slot | undefined)[] = new Array(SLOTS).fill(undefined)
  readonly #owners = new Map<bigint, bigint>()

  constructor(port: number, zxidBase: bigint) {
    this.#port = port
    this.#zxidBase = zxidBase
  }

  isOpen(slot: number): boolean {
    return this.#slots[slot] !== undefined
  }

  /** Does it, and returns every packet that any connection got because of it, connection by connection. */
  async act(action: Action): Promise<unknown> {
    const answers = await this.#answers(action)
    const seen: unknown[] = []
    for (const [index, slot] of this.#slots.entries()) {
      if (slot === undefined) continue
      const own = 'slot' in action && action.slot === index && action.type !== 'open'
      const kept = slot.kept.splice(0)
      seen.push(own ? answers : [...kept, ...(await this.#until(slot, [], this.#sendPing(slot)))])
    }
    return rebased({ answers, seen }, this.#zxidBase)
  }

  end(): void {
    for (const slot of this.#slots) slot?.client.end()
  }

  #answers(action: Action): Promise<unknown> {
    switch (action.type) {
      case 'open':
        return this.#open(action.slot, action.hello)
      case 'resume':
        return this.#resume(action.slot, action.paths)
      case 'expire':
        return this.#expire(action.slot)
      case 'batch':
        return this.#batch(action.slot, action.requests, action.end)
      case 'outsider':
        return this.#outsider(action.hello)
    }
  }

  async #open(index: number, hello: Hello): Promise<unknown> {
    const { client, answer } = await RawClient.join(this.#port, hello)
    this.#owners.set(answer.sessionId, BigInt(this.#owners.size + 1))
    this.#slots[index] = {
      client,
      sessionId: answer.sessionId,
      password: answer.password!,
      lastZxid: this.#zxidBase,
      kept: [],
    }
    return { timeoutMs: answer.timeoutMs, readOnly: answer.readOnly }
  }

  /** Resumes the session with the shortest timeout, creates a node, and abandons the session. */
  async #expire(index: number): Promise<unknown> {
    await this.#resume(index, [], 1)
    const node = { path: LAST_NODE, data: null, acl: OPEN_ACL, flags: 1 }
    const created = await this.#batch(index, [{ operation: op.create, request: node }], undefined)
    this.#slots[index]!.client.end()
    this.#slots[index] = undefined
    while ((await fourLetterWord(this.#port, 'dump')).includes(LAST_NODE)) {
      for (const slot of this.#slots)
        if (slot) slot.kept.push(...(await this.#until(slot, [], this.#sendPing(slot))))
      await new Promise((resolve) => setTimeout(resolve, PING_EVERY_MS))
    }
    return created
  }

  /** The connection breaks, another takes the session over and sets its watches again. */
  async #resume(index: number, paths: readonly string[], timeoutMs = 30_000): Promise<unknown> {
    const slot = this.#slots[index]!
    slot.client.end()
    const { sessionId, password, lastZxid } = slot
    const hello = { sessionId, password, timeoutMs, lastZxidSeen: lastZxid }
    const { client, answer } = await RawClient.join(this.#port, hello)
    slot.client = client
    const request = { relativeZxid: lastZxid, data: paths, exist: paths, children: paths }
    const same = answer.sessionId === sessionId
    client.send(RESERVED_XID.SET_WATCHES, op.setWatches, request)
    return {
      same,
      packets: await this.#until(slot, [{ operation: op.setWatches, request }], this.#sendPing(slot)),
    }
  }

  /** All requests in one write, as a busy client sends them; `end` is a last one after which the server closes. */
  async #batch(index: number, requests: readonly Request[], end: number | undefined): Promise<unknown> {
    const slot = this.#slots[index]!
    const frames = requests.map(({ operation, request }, xid) =>
      frameOf((writer) => {
        writer.int32(xid)
        writer.int32(operation.code)
        ;(operation.request as JuteType<unknown>).write(writer, this.#ownZxids(operation, request))
      }),
    )
    if (end !== undefined)
      frames.push(
        frameOf((writer) => {
          writer.int32(requests.length)
          writer.int32(end)
        }),
      )
    slot.client.write(Buffer.concat(frames))
    const closes = end === undefined ? this.#sendPing(slot) : false
    const packets = await this.#until(slot, requests, closes)
    if (end === op.closeSession.code) this.#slots[index] = undefined
    return end === NO_OPERATION ? { packets, resumed: await this.#resume(index, []) } : packets
  }

  async #outsider(hello: Hello): Promise<unknown> {
    const client = await RawClient.open(this.#port)
    const { lastZxidSeen } = hello
    client.hello({ ...hello, ...(lastZxidSeen && { lastZxidSeen: lastZxidSeen + this.#zxidBase }) })
    return Buffer.from(await client.rest()).toString('hex')
  }

  #ownZxids(operation: AnyOperation, request: unknown): unknown {
    if (operation !== op.setWatches && operation !== op.setWatches2) return request
    const { relativeZxid, ...rest } = request as { relativeZxid: bigint }
    return { relativeZxid: relativeZxid + this.#zxidBase, ...rest }
  }

  #sendPing(slot: Slot): true {
    slot.client.sendBody(RESERVED_XID.PING, op.ping.code)
    return true
  }

  /** Packets up to the ping's answer, or up to the end of the connection. */
  async #until(slot: Slot, requests: readonly Request[], toPing: boolean): Promise<unknown[]> {
    const packets: unknown[] = []
    for (;;) {
      const packet = await slot.client.nextFrame().catch(() => undefined)
      if (packet === undefined) return [...packets, toPing ? 'closed without an answer' : 'closed']
      const view = new DataView(packet.buffer, packet.byteOffset, packet.byteLength)
      const xid = view.getInt32(0)
      const zxid = view.getBigInt64(4)
      if (zxid > slot.lastZxid) slot.lastZxid = zxid
      if (toPing && xid === RESERVED_XID.PING) return packets
      // What is not one of the requests is a setWatches or the end, and has no body.
      const operation = requests[xid]?.operation ?? NO_BODY
      packets.push(described(packet, operation, this.#owners))
    }
  }
}

const NO_BODY: AnyOperation = op.ping

function same(value: unknown): unknown {
  return value
}

function randomAction(random: Random, side: Side): Action {
  const slot = random(SLOTS)
  if (!side.isOpen(slot)) return { type: 'open', slot, hello: randomHello(random) }
  if (random(100) === 0) return { type: 'expire', slot }
  const kind = random(12)
  if (kind === 0) return { type: 'resume', slot, paths: ['/a', '/b', '/a/x', '/none'].slice(random(4)) }
  if (kind === 1)
    return {
      type: 'outsider',
      hello: random(2) === 0 ? { sessionId: BigInt(1 + random(1_000)) } : { lastZxidSeen: 1_000_000n },
    }
  const requests = upToAcl(Array.from({ length: 1 + random(BATCH_MAX) }, () => randomRequest(random)))
  if (kind > 2) return { type: 'batch', slot, requests }
  if (random(2) === 0) return { type: 'batch', slot, requests, end: op.closeSession.code }
  // ZooKeeper answers an unknown operation when it arrives, before or after the requests in front of it.
  return { type: 'batch', slot, requests: [], end: NO_OPERATION }
}

function randomHello(random: Random): Hello {
  return { timeoutMs: [10_000, 30_000, 1_000_000][random(3)]!, readOnly: [false, null][random(2)]! }
}

const sides: Side[] = []
const engines: { stop(): Promise<void> }[] = []

beforeAll(async () => {
  const real = await startRealZooKeeper({ tickMs: TICK_MS })
  engines.push(real)
  const ours = await startEmbedded({ server: { tickMs: TICK_MS, fourLetterWords: ['dump'] } })
  engines.push(ours)
  // fenbu's first leader has the epoch 1, a standalone ZooKeeper the epoch 0.
  sides.push(new Side(real.port, 0n), new Side(ours.port, 1n << 32n))
})

afterAll(async () => {
  for (const side of sides) side.end()
  await Promise.all(engines.map((engine) => engine.stop()))
})

it(`serves connections that pipeline, break and come back as ZooKeeper does (FENBU_SEED=${firstSeed}, FENBU_ACTIONS=${ACTIONS})`, async () => {
  const random = randomFrom(firstSeed)
  const [real, ours] = sides as [Side, Side]
  const history: string[] = []
  for (let count = 0; count < ACTIONS; count++) {
    const action = randomAction(random, real)
    history.push(`${count} ${shown(action)}`)
    const endsSession =
      action.type === 'expire' || (action.type === 'batch' && action.end === op.closeSession.code)
    const inOrder = endsSession ? anyOrder : same
    // At the same time: a server that waited for the other one would find its clients silent.
    const [expected, seen] = (await Promise.all([real.act(action), ours.act(action)])).map(inOrder)
    expect(seen, `seed ${firstSeed}, after:\n${history.slice(-6).join('\n')}\n`).toEqual(expected)
  }
}, 300_000)
