// fenbu against code written by hand, with the engines a few milliseconds away, where sequential round trips decide the speed.
//
// Each file in distance/workloads becomes one table. It exports `unit` and `other`, which name the figures and the other side, a
// `note`, and `workloads`: a list of `{ name, title, open(environment) }`. `open` resolves with the sides `{ fenbu, other }`. A side
// takes the number of operations in flight and a duration in ms, and resolves with the operations per second.
import { readdirSync } from 'node:fs'
import { DELAY_MS, Environment } from './distance/environment.js'
import { ratioCell, table } from './harness/page.js'
import { compareRates, median, rounded } from './harness/statistics.js'
import { startPostgres } from './transaction/postgres.js'

const FULL = { rounds: 5, roundMs: 700 }
const QUICK = { rounds: 1, roundMs: 100 }
const IN_FLIGHT = 32
const FOLDER = new URL('./distance/workloads/', import.meta.url)
const GROUPS = await Promise.all(
  readdirSync(FOLDER)
    .sort()
    .map((file) => import(new URL(file, FOLDER).href)),
)
const WORKLOADS = GROUPS.flatMap(({ workloads }) => workloads)
const NAMES = WORKLOADS.map(({ name }) => name)

export const title = 'Distant engines'
export const help = `--only A,B     only these workloads: ${NAMES.join(', ')}`

export async function run({ log, quick, only = NAMES }) {
  const unknown = only.find((name) => !NAMES.includes(name))
  if (unknown !== undefined) throw new Error(`no workload ${unknown}; there are ${NAMES.join(', ')}`)

  const settings = quick ? QUICK : FULL
  const figures = {}
  const postgres = await startPostgres()
  try {
    for (const { name, open } of WORKLOADS.filter(({ name }) => only.includes(name))) {
      log(name)
      const environment = new Environment(postgres)
      try {
        const sides = await open(environment)
        // This round opens the connections and warms up the code.
        await compare(sides, IN_FLIGHT, { ...settings, rounds: 1 })
        figures[name] = {
          one: await compare(sides, 1, settings),
          many: await compare(sides, IN_FLIGHT, settings),
        }
      } finally {
        await environment.close()
      }
    }
  } finally {
    await postgres.stop()
  }
  return { bench: 'distance', figures }
}

async function compare(sides, inFlight, { rounds, roundMs }) {
  const fenbu = []
  const other = []
  for (let round = 0; round < rounds; round++) {
    fenbu.push(await sides.fenbu(inFlight, roundMs))
    other.push(await sides.other(inFlight, roundMs))
  }
  return { fenbu: rounded(median(fenbu)), other: rounded(median(other)), ...compareRates(fenbu, other) }
}

export function report({ figures }) {
  const tables = GROUPS.flatMap(({ unit, other, note, workloads }) => {
    const row = (title, figure) => [title, figure.fenbu, figure.other, ratioCell(figure)]
    const rows = workloads
      .filter(({ name }) => name in figures)
      .flatMap(({ name, title }) => [
        row(`${title}, one at a time`, figures[name].one),
        row(`${title}, ${IN_FLIGHT} at a time`, figures[name].many),
      ])
    return rows.length === 0 ? [] : [table([unit, 'fenbu', other, `fenbu ÷ ${other}`], rows), note]
  })
  return [
    `A proxy adds ${DELAY_MS} ms to each round trip. Both sides use their default options.`,
    ...tables,
  ].join('\n\n')
}
