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
  await runTest(program[0].code, command)
})

it('Jest reports no open handle after a test that has loaded and used fenbu', async () => {
  const code = `test('a request', async () => {
    const server = await (await import('fenbu/testing')).startServer({ virtualHosts: ['shop'] })
    const app = await (await import('fenbu')).connect(server.url)
    await app.queue('q').consume((body) => body)
    await app.queue('q').request(1)
    await app.close()
    await server.close()
  }, 100_000)`
  const jest = new Map(RUNNERS).get('@jest/globals')
  expect(await runTest(code, [...jest, '--detectOpenHandles', '--forceExit'])).not.toContain('open handle')
})

/** Runs a test file that must pass, and returns the runner's output. */
async function runTest(code, command) {
  mkdirSync('.fenbu', { recursive: true })
  const folder = mkdtempSync('.fenbu/guide-')
  onTestFinished(() => rmSync(folder, { recursive: true }))
  mkdirSync(`${folder}/node_modules`)
  for (const client of CLIENTS) {
    await thirdPartyPackage(client)
    symlinkSync(resolve('test/interop/node_modules', client), `${folder}/node_modules/${client}`)
  }
  symlinkSync(resolve('.'), `${folder}/node_modules/fenbu`)
  writeFileSync(`${folder}/orders.test.mjs`, code)
  // Otherwise Vitest and Jest find those of the repository.
  writeFileSync(`${folder}/vitest.config.mjs`, 'export default {}')
  writeFileSync(`${folder}/package.json`, '{}')
  const { status, stdout, stderr } = spawnSync(process.execPath, command, { cwd: folder, encoding: 'utf8' })
  expect(status, stdout + stderr).toBe(0)
  return stdout + stderr
}
