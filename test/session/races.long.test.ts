// Requests and revocations on virtual time. A seed decides which pending call of the store runs next, so each call of a request
// can fall between any two calls of a revocation. Every request is a process of its own, with a clock of its own.
import { expect, test } from 'vitest'
import { below as randomBelow, seededRandom } from '../../sim/simulator/random.ts'
import { resolveSessionsOptions } from '../../src/session/options.ts'
import { Sessions } from '../../src/session/sessions.ts'
import { effort, firstSeed } from '../effort.ts'
import { MINUTE, warnings } from './clients.ts'
import { inMemory } from './memory-backend.ts'
import { RELOGINS } from './relogins.ts'

const SEEDS = Math.ceil(400 * effort)
const STALL_MS = 1_000
// A few stalls in a row exceed the default timeout, and the race would then end with an error instead of a result.
const OPTIONS = resolveSessionsOptions({ namespace: 'shop', sweepIntervalMs: 0, timeoutMs: 60 * STALL_MS })

function simulation(seed) {
  const random = seededRandom(seed)
  const below = (bound) => randomBelow(random, bound)
  const backend = inMemory()
  let nowMs = 1.7e12
  let deviceIds = 0
  const pending = []
  let isRacing = false

  function process() {
    const skewMs = below(20 * MINUTE) - 10 * MINUTE
    // Now and then a call stalls for so long that whole operations of other processes fall before it.
    const latencyMs = 2 ** below(4)
    const delayMs = () => below(below(12) === 0 ? STALL_MS : 1 + 2 * latencyMs)
    const wait = () => isRacing && new Promise((resume) => pending.push({ atMs: nowMs + delayMs(), resume }))
    const delayed = (name) => [
      name,
      async (...values) => {
        await wait()
        return backend[name](...values)
      },
    ]
    const environment = {
      nowMs: () => nowMs + skewMs,
      monotonicMs: () => nowMs,
      backOff: async () => wait(),
      newDeviceId: () => `device-${deviceIds++}`,
    }
    const calls = Object.fromEntries(['read', 'write', 'keysOf'].map(delayed))
    return new Sessions({ ...backend, ...calls }, undefined, OPTIONS, environment)
  }

  /** Runs the actors to their end, each from a random time. */
  async function race(actors) {
    isRacing = true
    const start = () => new Promise((resume) => pending.push({ atMs: nowMs + below(2 ** below(9)), resume }))
    const results = Promise.allSettled(actors.map((actor) => start().then(actor)))
    while (pending.length > 0) {
      const next = pending.sort((a, b) => a.atMs - b.atMs).shift()
      nowMs = next.atMs
      next.resume()
      await new Promise(setImmediate)
    }
    isRacing = false
    for (const result of await results) if (result.status === 'rejected') throw result.reason
  }

  return { process, race }
}

/** Each revocation gets the first id of the device `revoked`, and of the device `kept`. */
const REVOCATIONS = [
  ['destroyAllOf', (sessions, { kept }) => sessions.destroyAllOf(7, { except: kept })],
  ['destroyByHandle', (sessions, { revoked }) => sessions.destroyByHandle(7, sessions.handleOf(revoked))],
]

test.each(
  RELOGINS.flatMap((relogin) => REVOCATIONS.map(([name, revoke]) => [relogin.name, name, relogin, revoke])),
)(
  '%s races with %s: the device ends, another one is spared, and a fresh login works',
  async (_, __, { relogin, login }, revoke) => {
    warnings()
    for (let seed = firstSeed; seed < firstSeed + SEEDS; seed++) {
      const { process, race } = simulation(seed)
      const observer = process()
      const first = { revoked: await login(process()), kept: await login(process()) }

      /** A browser that sends requests one after the other, and follows the cookie. */
      const browser = (id) => ({
        ids: [id],
        async run(requests) {
          for (let each = 0; each < requests; each++) this.ids.push(await relogin(process(), this.ids.at(-1)))
        },
      })
      const [tab, otherTab, kept] = [browser(first.revoked), browser(first.revoked), browser(first.kept)]
      await race([() => tab.run(3), () => otherTab.run(1), () => kept.run(2), () => revoke(process(), first)])

      const handles = async () => (await observer.listOf(7)).map(({ handle }) => handle)
      expect(await handles(), `seed ${seed}`).toEqual([observer.handleOf(kept.ids.at(-1))])

      const fresh = await relogin(process(), await login(process(), tab.ids.at(-1)))
      expect(await handles(), `seed ${seed}`).toContain(observer.handleOf(fresh))
    }
  },
)
