// Propagation delay and idle traffic of the registries on Redis, etcd and Consul.
import { setTimeout as pause } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { openRegistry } from 'fenbu/registry'
import { Child } from './harness/child.js'
import { table } from './harness/page.js'
import { median, rounded } from './harness/statistics.js'
import { ENGINES, startServer } from './registry/servers.js'

export const title = 'Registry'
export const help = '--only A,B     only these of redis, etcd, consul'

/** `idleMs` is one whole period of renewals and checks. */
const FULL = { few: 200, many: 1_000, perProcess: 50, idleMs: 10_000, rounds: 5 }
const QUICK = { few: 10, many: 50, perProcess: 5, idleMs: 3_400, rounds: 1 }
const FLEET = fileURLToPath(new URL('./registry/fleet.js', import.meta.url))
/** Longer than `coalesceMs`, so that each change is delivered on its own. */
const GAP_MS = 120

/** Each change, and the state of the changed instance in which the consumer has seen it. */
const CHANGES = {
  add: (instance) => instance !== undefined,
  weigh: (instance) => instance?.weight === 1,
  remove: (instance) => instance?.state !== 'up',
}

export async function run({ log, quick, only = Object.keys(ENGINES) }) {
  const size = quick ? QUICK : FULL
  const unknown = only.find((name) => !Object.hasOwn(ENGINES, name))
  if (unknown !== undefined) throw new Error(`there is no engine ${unknown}`)
  const sites = []
  try {
    for (const name of only) {
      const server = await startServer(name)
      sites.push({ name, server, fleet: new Child(FLEET, [server.url, String(size.perProcess)]) })
    }
    // Bytes do not depend on the load of the machine, so the small fleets run side by side.
    log(`idle traffic of ${size.few} instances`)
    const few = await Promise.all(sites.map(({ fleet }) => idleTraffic(fleet, size.few, size.idleMs)))
    const engines = {}
    for (const [at, { name, server, fleet }] of sites.entries()) {
      log(`${name}: ${size.many} instances`)
      const many = await idleTraffic(fleet, size.many, size.idleMs)
      const delaysMs = await delays(server.url, fleet, size)
      engines[name] = {
        changeMs: {
          median: rounded(median(delaysMs)),
          max: rounded(Math.max(...delaysMs)),
          changes: delaysMs.length,
        },
        idleBytesPerSecond: { [size.few]: rounded(few[at]), [size.many]: rounded(many) },
        idleGrowthPerInstance: rounded(many / size.many / (few[at] / size.few)),
      }
      await fleet.stop()
      await server.stop()
    }
    return { bench: 'registry', instances: [size.few, size.many], perProcess: size.perProcess, engines }
  } finally {
    for (const { server, fleet } of sites) await fleet.stop().finally(() => server.stop())
  }
}

async function idleTraffic(fleet, instances, forMs) {
  await fleet.ask({ type: 'grow', instances })
  return (await fleet.ask({ type: 'idle', instances, forMs })).bytesPerSecond
}

/** Times from the request to the provider's process until this process has the new list, in ms. */
async function delays(url, fleet, { many, rounds }) {
  const consumer = await openRegistry(url)
  try {
    const watch = consumer.watch('order')
    for await (const { instances } of watch) if (instances.length === many) break
    const delaysMs = []
    for (let port = 1; port <= rounds; port++)
      for (const [type, isSeen] of Object.entries(CHANGES)) {
        await pause(GAP_MS)
        const [startMs, answer] = [performance.now(), fleet.ask({ type, port })]
        for await (const { instances } of watch) if (isSeen(instances.find((one) => one.port === port))) break
        delaysMs.push(performance.now() - startMs)
        await answer
      }
    return delaysMs
  } finally {
    await consumer.close()
  }
}

export function report({ instances: [few, many], perProcess, engines }) {
  const rows = Object.entries(engines).map(
    ([name, { changeMs, idleBytesPerSecond, idleGrowthPerInstance }]) => [
      name,
      changeMs.median,
      changeMs.max,
      idleBytesPerSecond[few],
      idleBytesPerSecond[many],
      idleGrowthPerInstance,
    ],
  )
  const head = [
    'engine',
    `change among ${many} instances, median ms`,
    'maximum ms',
    `idle bytes/s, ${few} instances`,
    `idle bytes/s, ${many} instances`,
    'growth per instance',
  ]
  return `${table(head, rows)}

One server of each engine on loopback, and fenbu's default options. All instances belong to one service; every ${perProcess} share a registry
object with its own connections. A change is a registration, a new weight or a deregistration, timed from the request to the provider
until one consumer in another process has the new list. Idle traffic is the bytes that all registry objects send and receive while
each also watches the service. Its growth is the traffic per instance of the large fleet divided by that of the small one.`
}
