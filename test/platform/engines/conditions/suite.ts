import { once } from 'node:events'
import { connect } from 'node:net'
import { pipeline } from 'node:stream'
import { createServer } from 'node:tls'
import { describe, it } from 'vitest'
import { CLIENT_TLS, pem } from '../certificates.ts'
import { startRelay } from '../relay.ts'
import { CONDITIONS, type ConditionName, OPTIONS } from './conditions.ts'
import type { ModuleName } from './modules.ts'
import { Workload } from './workload.ts'

/** How an engine is brought into a condition. */
export interface Scenario {
  /**
   * Starts the servers, and passes each to `own`, which stops it after the test. Returns `url`, `adminUrl` if that differs,
   * `tls` and `adminTls` if those URLs take that option, and what the condition needs. With `grant(module)`, which creates the module's
   * account and returns its URL, `url` is only the administrator's.
   */
  start(own): Promise<object>
  /** Modules that do not support this topology. */
  readonly without?: readonly ModuleName[]
  /** Modules that take part only in this scenario. */
  readonly also?: readonly ModuleName[]
  /** Further options of the clients. */
  readonly options?: object
  /** The calls that a full store refuses, or the reads that a read-only one refuses. */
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
export function describeConditions(
  engines: readonly EngineTable[],
  { concurrent = false, only = (_condition: string): boolean => true } = {},
): void {
  for (const { name: engine, modules, conditions } of engines)
    describe(engine, { concurrent }, () => {
      for (const [name, scenario] of Object.entries(conditions)) {
        if (typeof scenario === 'string' || !only(name)) continue
        it.concurrent(`${engine}: ${name}`, async ({ onTestFinished }) => {
          const own = (server) => {
            onTestFinished(() => (server.stop ?? server.close)())
            return server
          }
          const setup = await scenario.start(own)
          const condition = CONDITIONS[name]
          const options = { ...OPTIONS, ...condition.options, ...scenario.options }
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

/** Puts a proxy that ends TLS between the subjects and a server, as the load balancer of a managed service does. */
export async function behindTlsProxy(own, adminUrl: string) {
  const url = new URL(adminUrl)
  const port = Number(url.port)
  const proxy = createServer({ cert: pem('server.crt'), key: pem('server.key') }, (socket) =>
    pipeline(socket, connect(port, '127.0.0.1'), socket, () => {}),
  )
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  own({ stop: () => void proxy.close() })

  url.port = String(proxy.address().port)
  return { url: String(url), port: Number(url.port), adminUrl, tls: CLIENT_TLS }
}

/** The conditions that only the network and the end of the process cause. `start` returns `url`, `kill` and `start`. */
export function commonConditions(start) {
  const relayed = { start: async (own) => behindRelay(own, await start(own)) }
  return { 'silent connection': relayed, 'lost reply': relayed, 'slow link': relayed, restart: { start } }
}
