// The example shop end to end, against the same shop written by hand.
import { join, resolve } from 'node:path'
import { peers } from './harness/peers.js'
import { rounded } from './harness/statistics.js'
import { byRole, countedFigures, statementLines, timedFigures } from './shop/figures.js'
import { measureMemory } from './shop/memory.js'
import { startPostgres } from './transaction/postgres.js'

export { report, sections } from './shop/report.js'
export const help = `--only LIST      the shops, of fenbu and baseline; the baseline runs in the first mode only
--mode LIST      of saga, xa, tcc and message
--database LIST  of sqlite and postgres
--clients LIST   numbers of clients (default: 1,16, and the overload cases)
--seconds N      length of a round
--rounds N       timed rounds of each case
--warm-up N      seconds of load before the first round, but at most 10,000 orders
--statements     lists the round trips per order on standard error; on SQLite the statements, which slows it slightly
--profile DIR    writes a .cpuprofile of every process, from one further round of each case
--memory         instead: heap and RSS of every process over many orders (default mode: saga)
--orders N       with --memory: the number of orders (default: 100000)`

const text = { type: 'string' }
const flag = { type: 'boolean' }
export const options = {
  ...{ mode: text, database: text, clients: text, seconds: text, rounds: text, 'warm-up': text },
  ...{ statements: flag, profile: text, memory: flag, orders: text },
}

const MODES = ['saga', 'xa', 'tcc', 'message']
const DATABASES = ['sqlite', 'postgres']
const SIDES = ['fenbu', 'baseline']
const CLIENTS = [1, 16]
/** The gateway admits 256 orders at a time. */
const OVERLOAD_CLIENTS = [256, 768]
/** The case in which the shops are compared. */
const COMPARED_CLIENTS = 16
/** The first mode decides the ratios, so it gets more time. */
const EFFORT = {
  first: { warmUpSeconds: 30, rounds: 5, seconds: 1.5 },
  other: { warmUpSeconds: 12, rounds: 3, seconds: 0.8 },
  quick: { warmUpSeconds: 0.2, rounds: 1, seconds: 0.2 },
}
/** The warm-up ends early after this many orders. By then the JIT has compiled the path in every process. */
const WARM_UP = { clients: 16, orders: 10_000 }
const LEAD_IN_MS = 200

export async function run({ log, quick, only, flags }) {
  const plan = planOf(quick, only, flags)
  const versions = await peers(['amqplib', 'pg'], log)
  const { RunningShop } = await import('./shop/running-shop.js')
  const { POSTGRES_SETTINGS } = await import('./shop/databases.js')
  const results = []
  for (const database of plan.databases) {
    const postgres = database === 'postgres' ? await startPostgres(POSTGRES_SETTINGS) : undefined
    try {
      for (const mode of plan.modes) {
        const sides = plan.sides.filter((side) => side === 'fenbu' || mode === plan.modes[0])
        const shops = sides.map((side) => new RunningShop(side))
        try {
          log(`${database}, ${mode}: opening ${sides.join(', ')}`)
          for (const shop of shops) await shop.open({ mode, postgres, statements: flags.statements, log })
          const measured = flags.memory
            ? [await measureMemory(shops[0], plan.orders, log)]
            : await measure(shops, { ...plan, database, mode }, log)
          results.push(...measured.map((figures) => ({ database, mode, ...figures })))
          await Promise.all(shops.map((shop) => shop.audit()))
        } finally {
          await Promise.all(shops.map((shop) => shop.close()))
        }
      }
    } finally {
      await postgres?.stop()
    }
  }
  if (flags.memory) return { bench: 'shop', memory: results }
  const cases = results.filter(({ isOverload, isOneItem }) => !isOverload && !isOneItem)
  const oneItem = results.filter(({ isOneItem }) => isOneItem)
  const overload = results.filter(({ isOverload }) => isOverload)
  return {
    bench: 'shop',
    ratios: ratiosOf(cases, plan),
    oneItemRatios: ratiosOf(oneItem, plan),
    cases,
    oneItem,
    overload,
    versions,
  }
}

/** Measures the cases of one database and mode. */
async function measure(shops, plan, log) {
  const { database, mode, modes, clients, quick, profile } = plan
  const isFirst = mode === modes[0]
  const { warmUpSeconds, rounds, seconds } = {
    ...EFFORT[quick ? 'quick' : isFirst ? 'first' : 'other'],
    ...plan.effort,
  }
  const caseOf = (shop, count, isOverload, items) => ({
    shop,
    load: { clients: count, items, forMs: seconds * 1000 },
    isOverload,
    rounds: [],
  })
  const cases = (clients ?? CLIENTS).flatMap((count) =>
    shops
      .filter(({ side }) => clients || side === 'fenbu' || count === COMPARED_CLIENTS)
      .map((shop) => caseOf(shop, count)),
  )
  // A flash sale: every order waits for the lock on the same row.
  if (shops.length > 1 && !clients)
    cases.push(...shops.map((shop) => caseOf(shop, COMPARED_CLIENTS, false, 1)))
  for (const shop of shops) await shop.round({ ...WARM_UP, forMs: warmUpSeconds * 1000 })
  for (let round = 0; round < rounds; round++)
    for (const one of round % 2 ? cases.toReversed() : cases) {
      // Pools close their idle connections while the other shops take their turns.
      if (shops.length > 1) await one.shop.round({ ...one.load, forMs: LEAD_IN_MS })
      one.rounds.push(await one.shop.round(one.load))
    }
  if (isFirst && !clients && shops[0].side === 'fenbu')
    for (const count of OVERLOAD_CLIENTS) {
      const one = caseOf(shops[0], count, true)
      one.rounds.push(await one.shop.round({ clients: count, forMs: 2 * one.load.forMs }))
      cases.push(one)
    }
  const nameOf = ({ shop, load }) =>
    `${database}-${mode}-${shop.side}-${load.clients}${load.items ? '-one-item' : ''}`
  if (profile)
    for (const one of cases) {
      const folder = join(resolve(profile), nameOf(one))
      log(`${folder}: profiles of ${await one.shop.profiledRound(one.load, folder)} orders`)
    }
  const idle = isFirst ? await Promise.all(shops.map((shop) => idleFigures(shop, seconds))) : []
  const results = []
  // Counting comes last, because wrapping the driver deoptimizes its callers.
  for (const one of cases) {
    const { shop, load, isOverload } = one
    const counted = isOverload
      ? undefined
      : await shop.countedRound({ ...load, forMs: Math.min(load.forMs, 600) })
    const figures = { ...timedFigures(one.rounds), ...(counted && countedFigures(counted)) }
    log(
      `${nameOf(one)}: ${figures.ordersPerSecond} orders/s, ${figures.p50Ms} ms, ${figures.cpuMsPerOrder.total} ms of CPU`,
    )
    for (const failure of one.rounds.flatMap(({ failures }) => failures).slice(0, 3))
      log(`  failed: ${failure}`)
    if (plan.statements && counted) for (const line of statementLines(counted)) log(`  ${line}`)
    results.push({
      side: shop.side,
      clients: load.clients,
      isOneItem: load.items === 1,
      isOverload,
      ...figures,
      idle: idle[shops.indexOf(shop)],
    })
  }
  return results
}

async function idleFigures(shop, seconds) {
  // Deferred cleanup of the last round.
  await shop.idle(seconds * 1000)
  const { cpuMs, wakeUps } = await shop.idle(seconds * 1000)
  return { cpuMsPerSecond: byRole([cpuMs], seconds), wakeUpsPerSecond: byRole([wakeUps], seconds) }
}

function ratiosOf(cases, { databases, modes: [mode] }) {
  const ratio = (database) => {
    const [ours, theirs] = SIDES.map((side) =>
      cases.find(
        (one) =>
          one.database === database &&
          one.mode === mode &&
          one.side === side &&
          one.clients === COMPARED_CLIENTS,
      ),
    )
    return ours && theirs && rounded(ours.ordersPerSecond / theirs.ordersPerSecond)
  }
  return Object.fromEntries(databases.map((database) => [database, ratio(database)]))
}

function planOf(quick, only, flags) {
  const effort = { seconds: flags.seconds, rounds: flags.rounds, warmUpSeconds: flags['warm-up'] }
  const isShort = quick || flags.memory
  return {
    quick,
    statements: flags.statements,
    profile: flags.profile,
    sides: flags.memory ? ['fenbu'] : chosen('--only', only, SIDES),
    modes: chosen('--mode', flags.mode?.split(',') ?? (isShort ? [MODES[0]] : undefined), MODES),
    databases: chosen('--database', flags.database?.split(','), DATABASES),
    clients: flags.clients?.split(',').map((count) => Math.ceil(positive('--clients', count))),
    orders: positive('--orders', flags.orders ?? (quick ? 200 : 100_000)),
    effort: Object.fromEntries(
      Object.entries(effort).flatMap(([name, value]) =>
        value === undefined ? [] : [[name, positive(name, value)]],
      ),
    ),
  }
}

function chosen(name, given, allowed) {
  const unknown = given?.find((word) => !allowed.includes(word))
  if (unknown !== undefined)
    throw new Error(`${name} has ${JSON.stringify(unknown)}; allowed: ${allowed.join(', ')}`)
  return allowed.filter((word) => given?.includes(word) ?? true)
}

function positive(name, given) {
  if (!(Number(given) > 0)) throw new Error(`${name} is ${JSON.stringify(given)}; allowed: a number above 0`)
  return Number(given)
}
