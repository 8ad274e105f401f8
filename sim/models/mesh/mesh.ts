import { Breaker, Health, Load } from '../../../src/governance/core/index.ts'
import { seededRandom, VirtualTime } from '../../simulator/index.ts'
import { MeshClient, type MeshMember } from './mesh-client.ts'
import { type MeshOptions, type MeshPolicy, TIMEOUT_MS } from './mesh-options.ts'
import { MeshServer, type SplittableRandom } from './mesh-server.ts'
import { Tally } from './tally.ts'

export interface MeshRun {
  readonly tally: Tally
  /** Number of clients with an ejected instance, at the end of each second. */
  readonly ejectedAt: readonly number[]
  readonly events: number
}

/** Runs clients against servers until every call has ended. The same options give the same run. */
export function runMesh(options: MeshOptions): MeshRun {
  const { clients, servers, durationMs, measureFromMs, policy } = options
  const time = new VirtualTime()
  const random = seededRandom(options.seed)
  const tally = new Tally(durationMs + 4 * TIMEOUT_MS, measureFromMs, servers)
  const all = Array.from(
    { length: servers },
    (_, i) => new MeshServer(time, random.split(`server ${i}`), policy, options.faults(i)),
  )
  const members = (): MeshMember[] => all.map((server, i) => memberOf(server, i, policy))
  const callers = Array.from(
    { length: clients },
    (_, i) => new MeshClient(time, random.split(`client ${i}`), policy, tally, members()),
  )
  for (const [i, caller] of callers.entries()) makeCalls(time, random.split(`calls ${i}`), options, caller)
  const ejectedAt: number[] = []
  for (let atMs = 1_000; atMs <= durationMs; atMs += 1_000)
    time.after(atMs, () => {
      ejectedAt.push(callers.filter(({ governance }) => governance.ejected(atMs) > 0).length)
    })
  while (time.nowMs < durationMs + 4 * TIMEOUT_MS && time.runNext());
  return { tally, ejectedAt, events: time.eventsRun }
}

/** Generates an open-loop load: a Poisson process, or even intervals if `paced`. */
function makeCalls(
  time: VirtualTime,
  random: SplittableRandom,
  { offered, clients, durationMs, paced = false }: MeshOptions,
  caller: MeshClient,
): void {
  const again = (): void => {
    const meanMs = (clients * 1_000) / offered(time.nowMs)
    const drawn = random.uint32() / 2 ** 32
    const atMs = time.nowMs + meanMs * (paced ? 1 : -Math.log(1 - drawn))
    if (atMs >= durationMs) return
    time.after(atMs - time.nowMs, () => {
      caller.call()
      again()
    })
  }
  again()
}

function memberOf(server: MeshServer, index: number, { breaker }: MeshPolicy): MeshMember {
  return {
    id: `server-${index}`,
    index,
    server,
    breaker: breaker && new Breaker(breaker),
    weight: 100,
    health: new Health(),
    load: new Load(),
    startedMs: Number.NEGATIVE_INFINITY,
    zone: '',
    version: '1.0.0',
    tags: {},
  }
}
