import { closing } from '../../cell.js'
import { BY_URL } from '../clients.js'
import { firstStart, onEngines, sameCall, TIMEOUT_MS } from '../scenario.js'

const QUEUE = /(into|update) \S*fenbu_lock\b/
const RECORD = /(into|update) \S*fenbu_(id|lock_record)/

const open = async ({ url }) => closing((await import('fenbu/lock')).connect(url, { ttlMs: TIMEOUT_MS }))
const lockAndRelease = async (locks, name) => (await locks.lock(name)).close()

const row = (names, run) => ({
  covers: names.map((name) => `lock ${name}`),
  clients: BY_URL,
  run,
})
const acquire = (method, take) =>
  row(
    [`Locks.${method}`],
    sameCall(open, QUEUE, async (locks, name) => (await take(locks, name)).close()),
  )

export const rows = onEngines({
  'first start': row(
    ['connect', 'Locks.ready'],
    firstStart(async (process) => lockAndRelease(await open(process), 'lost')),
  ),
  lock: acquire('lock', (locks, name) => locks.lock(name)),
  lockShared: acquire('lockShared', (locks, name) => locks.lockShared(name)),
  lockAll: acquire('lockAll', (locks, name) => locks.lockAll([name, `${name}-too`])),
  permit: acquire('permit', (locks, name) => locks.permit(name, 1)),
  workerNumber: acquire('workerNumber', (locks, name) => locks.workerNumber(name)),
  release: row(['Lease.close'], async (scenario) => {
    const healthy = await open(scenario.healthy)
    const lease = await (await open(scenario.lost)).lock('lost')
    await scenario.vanish(QUEUE, () => lease.close())
    return {
      unrelated: (name) => lockAndRelease(healthy, name),
      takeOver: () => lockAndRelease(healthy, 'lost'),
    }
  }),
  renewal: row([], async (scenario) => {
    const healthy = await open(scenario.healthy)
    await (await open(scenario.lost)).lock('lost')
    await scenario.vanish(QUEUE, () => {})
    return {
      unrelated: (name) => lockAndRelease(healthy, name),
      takeOver: () => lockAndRelease(healthy, 'lost'),
    }
  }),
  counter: row(
    ['Locks.counter', 'SharedCounter.add'],
    sameCall(open, RECORD, (locks, name) => locks.counter(name).add(1)),
  ),
  'reservation of a worker': row(
    ['WorkerNumber.reserve'],
    sameCall(open, RECORD, async (locks, name) => (await locks.workerNumber(name)).reserve(Date.now())),
  ),
})
