import { afterAll, beforeAll, expect, it } from 'vitest'
import {
  type AnyOperation,
  type JuteType,
  operations as op,
  RESERVED_XID,
} from '../../../src/protocols/zookeeper/index.ts'
import { startEmbedded } from '../../coordination/embedded-engine.ts'
import { effort, firstSeed } from '../../effort.ts'
import { startRealZooKeeper } from '../../interop/real-zookeeper.ts'
import { anyOrder, type Request, rebased, upToAcl } from './compared.ts'
import { described, type Random, randomFrom, randomRequest, shown } from './random-requests.ts'
import { frameOf, RawClient } from './raw-client.ts'

const STREAMS = Math.round(2_000 * effort)
const REQUESTS_MAX = 8
/** Number of operations between two comparisons of the recursive watchers. */
const LOOK_EVERY = 100
/** No session ends by itself between two streams. */
const SESSION_MS = 40_000

const NO_SESSION = { sessionId: 0n, password: new Uint8Array(16) }

/** All that one connection sends, in one piece: handshake, requests, and the end of the session unless another goes on with it. */
interface Stream {
  readonly requests: readonly Request[]
  readonly closes: boolean
}

/** One server, with the session of the previous stream and a client that watches the whole tree. */
class Side {
  readonly #name: string
  readonly #port: number
  readonly #zxidBase: bigint
  #left: { readonly sessionId: bigint; readonly password: Uint8Array } = NO_SESSION
  readonly #owners = new Map<bigint, bigint>()
  #watcher: RawClient | undefined
  #lastZxid = 0n

  constructor(name: string, port: number, zxidBase: bigint) {
    this.#name = name
    this.#port = port
    this.#zxidBase = zxidBase
  }

  async watch(): Promise<void> {
    this.#watcher = (await RawClient.join(this.#port, { timeoutMs: SESSION_MS })).client
    await this.#watcher.request(1, op.addWatch, { path: '/', mode: 1 })
  }

  /** Every packet of the stream. */
  async run({ requests, closes }: Stream): Promise<unknown> {
    const client = await RawClient.open(this.#port)
    client.hello({ ...this.#left, timeoutMs: SESSION_MS, lastZxidSeen: this.#lastZxid })
    const frames = requests.map(({ operation, request }, xid) =>
      frameOf((writer) => {
        writer.int32(xid)
        writer.int32(operation.code)
        ;(operation.request as JuteType<unknown>).write(writer, this.#ownZxids(operation, request))
      }),
    )
    client.write(Buffer.concat(frames))
    client.sendBody(
      closes ? requests.length : RESERVED_XID.PING,
      closes ? op.closeSession.code : op.ping.code,
    )
    const { sessionId, password, timeoutMs } = await client.welcome()
    if (!this.#owners.has(sessionId)) this.#owners.set(sessionId, BigInt(this.#owners.size + 1))
    const same = sessionId === this.#left.sessionId
    this.#left = closes ? NO_SESSION : { sessionId, password: password! }
    const packets = await this.#until(client, requests, closes ? requests.length : RESERVED_XID.PING)
    if (closes) await client.closed
    else client.end()
    return rebased({ same, timeoutMs, packets }, this.#zxidBase)
  }

  /** The events that the recursive watcher has received since the last call. */
  async events(): Promise<unknown> {
    this.#watcher!.sendBody(RESERVED_XID.PING, op.ping.code)
    return rebased(await this.#until(this.#watcher!, [], RESERVED_XID.PING), this.#zxidBase)
  }

  end(): void {
    this.#watcher?.end()
  }

  #ownZxids(operation: AnyOperation, request: unknown): unknown {
    if (operation !== op.setWatches && operation !== op.setWatches2) return request
    const { relativeZxid, ...rest } = request as { relativeZxid: bigint }
    return { relativeZxid: relativeZxid + this.#zxidBase, ...rest }
  }

  /** Packets up to the answer to `last`. */
  async #until(client: RawClient, requests: readonly Request[], last: number): Promise<unknown[]> {
    const packets: unknown[] = []
    for (;;) {
      const packet = await client.nextFrame().catch((cause) => {
        throw new Error(
          `${this.#name} has answered only ${shown(packets)} to ${shown(requests)} and ${last}`,
          { cause },
        )
      })
      const view = new DataView(packet.buffer, packet.byteOffset, packet.byteLength)
      const xid = view.getInt32(0)
      const zxid = view.getBigInt64(4)
      if (zxid > this.#lastZxid) this.#lastZxid = zxid
      packets.push(described(packet, requests[xid]?.operation ?? op.ping, this.#owners))
      if (xid === last) return packets
    }
  }
}

function randomStream(random: Random): Stream {
  const requests = Array.from({ length: random(REQUESTS_MAX + 1) }, () => randomRequest(random))
  return { requests: upToAcl(requests), closes: random(3) > 0 }
}

const sides: Side[] = []
const engines: { stop(): Promise<void> }[] = []

beforeAll(async () => {
  const [real, ours] = await Promise.all([startRealZooKeeper(), startEmbedded()])
  engines.push(real, ours)
  // fenbu's first leader has the epoch 1, a standalone ZooKeeper the epoch 0.
  sides.push(new Side('ZooKeeper', real.port, 0n), new Side('fenbu', ours.port, 1n << 32n))
  for (const side of sides) await side.watch()
})

afterAll(async () => {
  for (const side of sides) side.end()
  await Promise.all(engines.map((engine) => engine.stop()))
})

it(`answers thousands of clients that send all their requests at once as ZooKeeper does (FENBU_SEED=${firstSeed})`, async () => {
  const random = randomFrom(firstSeed)
  const history: string[] = []
  const when = (): string => `seed ${firstSeed}, after:\n${history.slice(-6).join('\n')}\n`
  for (let count = 1; count <= STREAMS; count++) {
    const stream = randomStream(random)
    history.push(`${count} ${shown(stream)}`)
    const [expected, seen] = await Promise.all(sides.map((side) => side.run(stream)))
    expect(seen, when()).toEqual(expected)
    if (count % LOOK_EVERY > 0) continue
    const [told, heard] = await Promise.all(sides.map((side) => side.events()))
    expect(anyOrder(heard), when()).toEqual(anyOrder(told))
  }
}, 300_000)
