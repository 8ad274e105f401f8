import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { codeBlocks } from '../docs/markdown.ts'
import { thirdPartyPackage } from '../interop/third-party.ts'

const CLIENTS = ['amqplib', 'amqp-connection-manager', 'rabbitmq-client']
const RUNNERS: readonly (readonly [name: string, command: readonly string[]])[] = [
  ['vitest', [resolve('node_modules/vitest/vitest.mjs'), 'run', '--root', '.']],
  ['@jest/globals', ['--experimental-vm-modules', resolve('test/interop/node_modules/jest/bin/jest.js')]],
  ['node:test', ['--test']],
]

const programs = codeBlocks('docs/guide/testing.md').filter(({ language }) => language === 'javascript')

it.each(RUNNERS)('the test in the guide passes that is written for %s', async (runner, command) => {
  const program = programs.filter(({ code }) => code.includes(`from '${runner}'`))
  expect(program).toHaveLength(1)
  mkdirSync('.fenbu', { recursive: true })
  const folder = mkdtempSync('.fenbu/guide-')
  onTestFinished(() => rmSync(folder, { recursive: true }))
  mkdirSync(`${folder}/node_modules`)
  for (const client of CLIENTS) {
    await thirdPartyPackage(client)
    symlinkSync(resolve('test/interop/node_modules', client), `${folder}/node_modules/${client}`)
  }
  symlinkSync(resolve('.'), `${folder}/node_modules/fenbu`)
  writeFileSync(`${folder}/orders.test.mjs`, program[0]!.code)
  // Otherwise Vitest and Jest find those of the repository.
  writeFileSync(`${folder}/vitest.config.mjs`, 'export default {}')
  writeFileSync(`${folder}/package.json`, '{}')
  const { status, stdout, stderr } = spawnSync(process.execPath, command, { cwd: folder, encoding: 'utf8' })
  expect(status, stdout + stderr).toBe(0)
})
