import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { CONDITIONS } from './conditions.ts'
import { CONSUL } from './engines/consul.ts'
import { ETCD } from './engines/etcd.ts'
import { FENBU } from './engines/fenbu.ts'
import { MARIADB } from './engines/mariadb.ts'
import { NACOS } from './engines/nacos.ts'
import { POSTGRES } from './engines/postgres.ts'
import { RABBITMQ } from './engines/rabbitmq.ts'
import { REDIS, REDIS_CLUSTER } from './engines/redis.ts'
import { SQLITE } from './engines/sqlite.ts'
import { ZOOKEEPER } from './engines/zookeeper.ts'

const ENGINES = [
  REDIS,
  REDIS_CLUSTER,
  POSTGRES,
  ETCD,
  ZOOKEEPER,
  CONSUL,
  NACOS,
  MARIADB,
  SQLITE,
  RABBITMQ,
  FENBU,
]

const testedIn = (condition) => ENGINES.filter(({ conditions }) => typeof conditions[condition] === 'object')
const items = (cell) => cell.replaceAll('`', '').split(/, |、/)

describe.each([
  ['docs/reference/engines.md', 'Engine conditions'],
  ['docs/zh-CN/reference/engines.md', '引擎状况'],
])('%s', (page, heading) => {
  const section = readFileSync(page, 'utf8')
    .split('\n## ')
    .find((text) => text.startsWith(heading))
  const [conditions, refusals] = section
    .split('\n\n')
    .filter((block) => block.startsWith('|'))
    .map((table) =>
      table
        .split('\n')
        .slice(2)
        .map((row) => row.slice(2, -2).split(' | ')),
    )

  it('names the engines on which each condition is tested', () => {
    expect(conditions.map(([name, , engines]) => [name, items(engines)])).toEqual(
      Object.keys(CONDITIONS).map((name) => [
        expect.stringContaining(name),
        testedIn(name).map((engine) => engine.name),
      ]),
    )
  })

  it('names the calls that each full store refuses', () => {
    expect(
      refusals.flatMap(([engines, calls]) => items(engines).map((name) => [name, items(calls)])),
    ).toEqual(testedIn('full store').map(({ name, conditions }) => [name, conditions['full store'].refused]))
  })
})

it('each engine has a scenario or a reason for each condition', () => {
  for (const { name, conditions } of ENGINES)
    expect(Object.keys(conditions).sort(), name).toEqual(Object.keys(CONDITIONS).sort())
})
