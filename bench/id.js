// How fast ids are made, and how many of a million come twice: against what others make of the same kind.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { fixedSnowflakes, objectId, uuidV7 } from 'fenbu/id'
import { table } from './harness/page.js'
import { peers } from './harness/peers.js'
import { median, rounded } from './harness/statistics.js'

export const title = 'Ids'

const FULL = { rounds: 11, roundMs: 100, million: 1_000_000 }
const QUICK = { rounds: 1, roundMs: 10, million: 10_000 }
/** Ids that are generated between two reads of the clock. */
const AT_ONCE = 1_000

/** What is compared with what: ours first. */
const KINDS = {
  sapphire: ['fenbu, snowflakes', '@sapphire/snowflake'],
  uuidv7: ['fenbu, uuidV7', 'uuidv7'],
  uuid: ['fenbu, uuidV7', 'uuid, v7'],
  bson: ['fenbu, objectId', 'bson, ObjectId'],
}

/** Ids per second. */
function rate(make, forMs) {
  const startedMs = performance.now()
  let made = 0
  let tookMs = 0
  while (tookMs < forMs) {
    for (let i = 0; i < AT_ONCE; i++) make()
    made += AT_ONCE
    tookMs = performance.now() - startedMs
  }
  return (made * 1000) / tookMs
}

/** Made as fast as the loop runs, as when many rows are inserted. */
async function duplicates(make, count, ready) {
  const ids = new Set()
  for (let made = 0; made < count; made += count / 10) {
    await ready()
    for (let i = 0; i < count / 10; i++) ids.add(make())
  }
  return count - ids.size
}

/** Ids are reserved ahead of their use, and for that the event loop must run now and then. */
async function extended(ids) {
  while (ids.status.leftMs < 2_500) await pause(10)
}

async function makers(ids) {
  const { Snowflake } = await import('@sapphire/snowflake')
  const { uuidv7 } = await import('uuidv7')
  const { v7 } = await import('uuid')
  const { ObjectId } = await import('bson')
  const snowflake = new Snowflake(1_735_689_600_000)
  return {
    'fenbu, snowflakes': () => ids.next(),
    '@sapphire/snowflake': () => snowflake.generate(),
    'fenbu, uuidV7': uuidV7,
    uuidv7,
    'uuid, v7': () => v7(),
    'fenbu, objectId': objectId,
    'bson, ObjectId': () => new ObjectId().toHexString(),
  }
}

export async function run({ log, quick }) {
  const { rounds, roundMs, million } = quick ? QUICK : FULL
  const versions = await peers(['@sapphire/snowflake', 'uuidv7', 'uuid', 'bson'], log)
  const folder = mkdtempSync(join(tmpdir(), 'fenbu-bench-id-'))
  try {
    const ids = await fixedSnowflakes('bench', { number: 1, file: join(folder, 'worker') })
    const all = Object.entries(await makers(ids))
    const rates = Object.fromEntries(all.map(([name]) => [name, []]))
    for (let round = 0; round <= rounds; round++) {
      log(round === 0 ? 'warming up' : `round ${round} of ${rounds}`)
      for (const [name, make] of all) {
        await extended(ids)
        const measured = rate(make, roundMs)
        if (round > 0) rates[name].push(measured)
      }
    }
    log('looking for ids that come twice')
    const twice = {}
    for (const [name, make] of all) twice[name] = await duplicates(make, million, () => extended(ids))
    const ratio = ([ours, theirs]) =>
      rounded(median(rates[ours].map((measured, round) => measured / rates[theirs][round])))
    return {
      bench: 'id',
      ratios: Object.fromEntries(Object.entries(KINDS).map(([name, pair]) => [name, ratio(pair)])),
      perSecond: Object.fromEntries(all.map(([name]) => [name, rounded(median(rates[name]))])),
      duplicates: { of: million, ...twice },
      versions,
    }
  } finally {
    rmSync(folder, { recursive: true })
  }
}

export function report({ ratios, perSecond, duplicates, versions }) {
  const kindOf = (name) => Object.keys(KINDS).find((kind) => KINDS[kind][1] === name)
  const rows = Object.entries(perSecond).map(([name, rate]) => [
    name,
    rate,
    ratios[kindOf(name)] ?? '',
    duplicates[name],
  ])
  return `${table(['', 'ids per second', 'fenbu ÷ this', `duplicates among ${duplicates.of} consecutive ids`], rows)}

One process, one id for each call, in bursts of a tenth of a second. A snowflake has 4096 numbers for a millisecond: beyond that, fenbu runs
ahead of the clock by at most a second and then waits, while the other library reuses the millisecond.

Versions: ${Object.entries(versions)
    .map((pair) => pair.join(' '))
    .join(', ')}.`
}
