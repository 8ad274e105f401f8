// Runs the README's program of the outbox on the built package, with each database and broker that the README names.

import { spawnSync } from 'node:child_process'
import { rmSync, writeFileSync } from 'node:fs'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { programFolder } from '../built-package.ts'
import { repeatsInDeepRun } from '../effort.ts'
import { sharedMariaDb, sharedPostgres, sharedRabbitMq } from '../interop/shared-engines.ts'
import { codeBlocks } from './markdown.ts'

const { code } = codeBlocks('README.md').find(({ language }) => language === 'typescript')
const SUCCESS = { status: 0, stdout: '{ orderId: 1 }\n', stderr: '' }

let folder: string

beforeAll(() => {
  folder = programFolder('readme-outbox')
  writeFileSync(`${folder}/embedded.mts`, code)
  writeFileSync(
    `${folder}/rabbitmq.mts`,
    code.replace("connect('embedded:')", 'connect(process.env.AMQP_URL!)'),
  )

  const flags = ['--ignoreConfig', '--module', 'nodenext', '--types', 'node']
  const files = [`${folder}/embedded.mts`, `${folder}/rabbitmq.mts`]
  expect(spawnSync('node_modules/.bin/tsc', [...flags, ...files], { encoding: 'utf8' }).stdout).toBe('')
})

afterAll(() => rmSync(folder, { recursive: true }))

function run(name: string, env: Record<string, string>) {
  return spawnSync(process.execPath, [`${folder}/${name}.mjs`], { env, encoding: 'utf8', timeout: 120_000 })
}

// The next test uses PostgreSQL.
it.each([['MariaDB', sharedMariaDb], ...repeatsInDeepRun(['PostgreSQL', sharedPostgres])])(
  'the program delivers its message on %s',
  async (_, database) => {
    expect(run('embedded', { DATABASE_URL: (await database()).url })).toMatchObject(SUCCESS)
  },
)

it('the program delivers its message through RabbitMQ, with only its URL changed', async () => {
  expect(code).toContain("connect('embedded:')")
  const [postgres, rabbit] = await Promise.all([sharedPostgres(), sharedRabbitMq()])
  expect(run('rabbitmq', { DATABASE_URL: postgres.url, AMQP_URL: rabbit.url })).toMatchObject(SUCCESS)
})
