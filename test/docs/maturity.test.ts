import { existsSync, readFileSync } from 'node:fs'
import { expect, it } from 'vitest'

/** The cells of the table in a section, without its header. */
function tableOf(page, heading) {
  const [section] = readFileSync(page, 'utf8').split(`\n## ${heading}\n`)[1].split('\n## ')
  const [, ...rows] = section.split('\n').filter((line) => line.startsWith('| '))
  return rows.map((row) =>
    row
      .split('|')
      .slice(1, -1)
      .map((cell) => cell.trim()),
  )
}

const namesIn = (cell) => [...cell.matchAll(/`([^`]+)`/g)].map(([, name]) => name)
const summary = new Map(
  tableOf('README.md', 'Maturity').map(([status, text]) => [status.replaceAll('*', ''), text]),
)
const parts = tableOf('docs/internals/verification.md', 'Maturity of each part')

it('every module has a status', () => {
  const modules = tableOf('docs/reference/modules.md', 'Modules').flatMap(([module]) => namesIn(module))
  const graded = parts.flatMap(([, entryPoints]) => namesIn(entryPoints).map((name) => `fenbu/${name}`))
  expect(new Set(graded)).toEqual(new Set(modules))
})

it.each(parts)(
  'the status of "%s" has its tests and its reason',
  (_part, _entries, status, tests, reason) => {
    expect([...summary.keys()]).toContain(status)
    expect(reason === '').toBe(status === 'adopt first')
    if (status !== 'experimental') expect(namesIn(tests)).not.toEqual([])

    const exists = (name) => existsSync(`test/${name}`) || existsSync(`test/${name}.test.ts`)
    expect(namesIn(tests).filter((name) => !exists(name))).toEqual([])
  },
)

it.each([...summary])('the README names the same settings and engines for "%s"', (status, text) => {
  const detailed = parts
    .filter((row) => row[2] === status)
    .map(([part]) => part)
    .join('; ')
  const settingsIn = (cell) => new Set(namesIn(cell).filter((name) => !name.startsWith('fenbu/')))
  expect(settingsIn(text)).toEqual(settingsIn(detailed))

  // The README says "other engines" for the rest of its second row.
  const engines = /RabbitMQ|PostgreSQL|MySQL|MariaDB|etcd|Kafka|Nacos|SQL Server|ZAB|Multi-Paxos/g
  expect(new Set(text.match(engines))).toEqual(new Set(detailed.match(engines)))
})
