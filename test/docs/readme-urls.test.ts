// Compares the README's table of URLs with the engines that `connect` selects for each URL alone.
import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { resolveTargets } from '../../src/app/shared.ts'

/** The English and the Chinese name of each capability, and whether the targets of `connect` include it. */
const CAPABILITIES = [
  ['queues', '消息队列', ({ mq }) => mq],
  ['locks', '锁', ({ lock }) => lock],
  ['ids', 'ID', ({ ids }) => ids],
  ['registry', '注册中心', ({ hasRegistry }) => hasRegistry],
  ['rules', '治理规则', ({ rules, coordination }) => rules ?? coordination],
  ['sessions', 'Session', ({ session }) => session],
  ['data sets', '数据集', ({ kv }) => kv],
  ['coordination', '协调服务', ({ coordination }) => coordination],
]

const SCHEMES = 'embedded fenbu amqp postgres mysql mariadb redis etcd zookeeper consul nacos'.split(' ')

it.each([
  ['README.md', 'What each URL gives', 0],
  ['README.zh-CN.md', '各种 URL 提供的功能', 1],
])('%s lists what each URL gives', (page, heading, language) => {
  const [section] = readFileSync(page, 'utf8').split(`\n## ${heading}\n`)[1].split('\n## ')
  const documented = [...section.matchAll(/^\| (`.*) \| (.*) \|$/gm)].flatMap(([, urls, names]) =>
    urls.match(/\w+/g).map((scheme) => [scheme, names.split(/, |、/)]),
  )

  const served = SCHEMES.map((scheme) => {
    const targets = resolveTargets(scheme === 'embedded' ? 'embedded:' : `${scheme}://host`)
    return [
      scheme,
      CAPABILITIES.filter(([, , isServed]) => isServed(targets)).map((names) => names[language]),
    ]
  })
  expect(documented).toEqual(served)
})
