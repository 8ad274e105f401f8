import { setTimeout as delay } from 'node:timers/promises'
import { expect, vi } from 'vitest'
import { connect } from '../../src/index.ts'
import { openRegistry } from '../../src/registry/index.ts'

const SESSION_MS = 2_000
const PROVIDERS = 3
const CALLERS = 4

export const until = (check) => vi.waitUntil(check, { timeout: 120_000, interval: 20 })

/** Each fault begins an outage of the registry's server, and returns the function that ends it. */
export const FAULTS = {
  async killed(server) {
    await server.kill()
    return () => server.start()
  },
  async frozen(server) {
    // Once its main process has stopped, the other processes of a server remain the same.
    const pids = () => server.pids?.() ?? [server.pid()]
    process.kill(pids()[0], 'SIGSTOP')
    for (const pid of pids()) process.kill(pid, 'SIGSTOP')
    return () => {
      for (const pid of pids().toReversed()) process.kill(pid, 'SIGCONT')
    }
  },
  async 'restarted empty'(server) {
    await server.kill()
    await server.wipe()
    return () => server.start()
  },
}

/** Three providers, and a consumer that calls them all the time. */
export async function startLoad(url, onTestFinished) {
  const open = async () => {
    // The grace period is that of a loaded machine; no test waits for its end.
    const app = await connect(url, {
      sessionTimeoutMs: SESSION_MS,
      timeoutMs: 60_000,
      registry: { confirmGraceMs: 60_000, registerTimeoutMs: 60_000 },
    })
    onTestFinished(() => app.close())
    return app
  }
  const providers = []
  const provide = async () => {
    const [app, number] = [await open(), providers.length]
    providers.push(app)
    await app.provide('echo', { who: () => number }, { methods: ['who'] })
    return number
  }
  while (providers.length < PROVIDERS) await provide()
  const consumer = await open()
  const echo = consumer.service('echo', { timeoutMs: 60_000, loadBalance: 'round-robin' })
  const load = { consumer, providers, provide, failures: [], answered: new Set(), isOver: false }
  const callers = Array.from({ length: CALLERS }, async () => {
    while (!load.isOver) {
      await echo.who().then(
        (number) => load.answered.add(number),
        (error) => load.failures.push(error),
      )
      await delay(5)
    }
  })
  onTestFinished(async () => {
    load.isOver = true
    await Promise.all(callers)
  })
  await allAnswer(load)
  return load
}

export async function allAnswer(load) {
  load.answered.clear()
  await until(() => load.answered.size === load.providers.length)
}

/** Keeps the registry down until every lease has expired, and checks the calls during and after the outage. */
export async function expectToSurvive(server, fault, load) {
  const apps = [load.consumer, ...load.providers]
  const end = await FAULTS[fault](server)
  try {
    await until(() => apps.every(({ status }) => status.registry.state === 'down'))
    await allAnswer(load)
  } finally {
    await end()
  }
  await expectRecovery(server.url, load)
}

/** A new process finds all providers, and the running consumer notices a new one. */
export async function expectRecovery(url, load) {
  const fresh = await openRegistry(url)
  for await (const { instances } of fresh.watch('echo')) if (instances.length === load.providers.length) break
  await fresh.close()
  await load.provide()
  await allAnswer(load)
  await until(() => Object.keys(load.consumer.status.registry.doubtful).length === 0)
  expect(load.failures).toEqual([])
}
