// The child process of `cells.ts`. It loads the tables, and runs their cells against dist.
import { existsSync, readdirSync } from 'node:fs'
import { inspect } from 'node:util'
import { runCell } from './cell.js'

const urlOf = (path) => new URL(path, import.meta.url)

async function loadTables() {
  const tables = []
  for (const name of readdirSync(urlOf('.')).filter((each) => existsSync(urlOf(`${each}/table.js`)))) {
    const modules = []
    for (const file of readdirSync(urlOf(`${name}/rows`)))
      modules.push({ module: file.replace(/\.js$/, ''), ...(await import(`./${name}/rows/${file}`)) })
    tables.push({ name, modules, ...(await import(`./${name}/table.js`)) })
  }
  return tables
}

function* cellsOf({ name: table, modules, conditionsOf }) {
  for (const { module, rows } of modules) {
    for (const [name, row] of Object.entries(rows)) {
      const { needs = [], gate = [] } = row
      const conditions = conditionsOf(row)
      const unknown = gate.find((condition) => !conditions.includes(condition))
      if (unknown) throw new Error(`the row "${name}" of ${table} has no condition "${unknown}"`)

      for (const condition of conditions)
        yield { table, module, row: name, condition, needs, isInGate: gate.includes(condition) }
    }
  }
}

const REQUESTS = {
  cells: async (only) =>
    (await loadTables())
      .filter(({ name, hasOwnTests }) => (only ? name === only : !hasOwnTests))
      .flatMap((table) => [...cellsOf(table)]),

  coverage: async (members) =>
    (await loadTables()).map(({ name, modules, isPlace, reasons }) => ({
      name,
      places: [...new Set(members.filter(isPlace).map(({ id }) => id))],
      covered: modules.flatMap(({ rows }) => Object.values(rows).flatMap(({ covers = [] }) => covers)),
      excused: Object.values(reasons).flat(),
    })),

  async run({ table, module, row, condition, given }) {
    const { check } = await import(`./${table}/table.js`)
    const { rows } = await import(`./${table}/rows/${module}.js`)
    await runCell(given, () => check(rows[row], condition))
  },
}

process.on('disconnect', () => process.exit())
process.on('message', ({ request, argument }) =>
  REQUESTS[request](argument).then(
    (result) => process.send({ result }),
    (error) => process.send({ failure: inspect(error, { depth: 6 }) }),
  ),
)
