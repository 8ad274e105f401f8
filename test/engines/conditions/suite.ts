import { describe, it } from 'vitest'
import { startRelay } from '../relay.ts'
import { CONDITIONS, type ConditionName, OPTIONS } from './conditions.ts'
import type { ModuleName } from './modules.ts'
import { Workload } from './workload.ts'

/** How an engine is brought into a condition. */
export interface Scenario {
  /**
   * Starts the servers, and passes each to `own`, which stops it after the test. Returns `url`, `adminUrl` if that differs,
   * and what the condition needs.
   */
  start(own): Promise<object>
  /** Modules that do not support this topology. */
  readonly without?: readonly ModuleName[]
  /** Modules that take part only in this scenario. */
  readonly also?: readonly ModuleName[]
  /** The calls that a full store refuses. */
  readonly refused?: readonly string[]
  /** The engine's error, which a refused call has to quote. */
  readonly reason?: RegExp
  /** The modules whose status has to show the refusal. */
  readonly reports?: readonly ModuleName[]
}

export interface EngineTable {
  readonly name: string
  readonly modules: readonly ModuleName[]
  /** A scenario, or the reason why there is none. */
  readonly conditions: Readonly<Record<ConditionName, Scenario | string>>
}

/** One test for each engine and condition. The conditions of an engine run at once, and with `concurrent` the engines too. */
export function describeConditions(engines: readonly EngineTable[], { concurrent = false } = {}): void {
  for (const { name: engine, modules, conditions } of engines)
    describe(engine, { concurrent }, () => {
      for (const [name, scenario] of Object.entries(conditions)) {
        if (typeof scenario === 'string') continue
        it.concurrent(`${engine}: ${name}`, async ({ onTestFinished }) => {
          const own = (server) => {
            onTestFinished(() => (server.stop ?? server.close)())
            return server
          }
          const setup = await scenario.start(own)
          const condition = CONDITIONS[name]
          const options = { ...OPTIONS, ...condition.options }
          const workload = new Workload(options.timeoutMs)
          onTestFinished(() => workload.close())
          await workload.open(
            [...modules.filter((module) => !scenario.without?.includes(module)), ...(scenario.also ?? [])],
            setup,
            options,
          )
          await condition.run(workload, setup, scenario)
          await workload.succeed(await workload.prepare())
          await workload.verify()
        })
      }
    })
}

/** Puts a relay between the subjects and a server. */
export async function behindRelay(own, server) {
  const relay = own(await startRelay(server.url))
  return { ...server, relay, url: relay.url, adminUrl: server.url }
}

/** The conditions that only the network and the end of the process cause. `start` returns `url`, `kill` and `start`. */
export function commonConditions(start) {
  const relayed = { start: async (own) => behindRelay(own, await start(own)) }
  return { 'silent connection': relayed, 'lost reply': relayed, 'slow link': relayed, restart: { start } }
}
