import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { codeBlocks } from '../docs/markdown.ts'
import { freePort } from '../free-port.ts'
import { attempt, env, packCopy, run } from '../packaging/empty-project.ts'
import { expectDocumentedOutput, guideSamples } from './guide-samples.ts'

const INSTALL_MS = 1_200_000
const INSTALL = ['install', '--no-audit', '--no-fund', '--ignore-scripts', '--prefer-offline']
const folder = mkdtempSync(join(tmpdir(), 'fenbu-nestjs-'))
const project = join(folder, 'example')
let tarball = ''
const { programs, fragments } = guideSamples()

beforeAll(() => {
  tarball = packCopy(folder)
  cpSync('examples/nestjs', project, { recursive: true })
  run('npm', [...INSTALL, tarball, '@nestjs/config@4'], project)
}, INSTALL_MS)

afterAll(() => rmSync(folder, { recursive: true, force: true }))

it('compiles with the fragments of the guide', () => {
  expect(fragments.length).toBeGreaterThan(0)
  for (const [at, { code }] of fragments.entries()) writeFileSync(join(project, `src/guide-${at}.ts`), code)
  expect(attempt('npx', ['tsc', '--noEmit'], project)).toMatchObject({ status: 0, stdout: '' })
})

it('passes its Jest test', () => {
  const { status, stderr } = attempt('npm', ['test'], project)
  expect(stderr).toMatch(/Tests: +10 passed/)
  expect(stderr).not.toContain('did not exit')
  expect(status).toBe(0)
})

it("starts with one command and no engine, answers the README's requests, and stops at Ctrl-C", async () => {
  const port = await freePort()
  const npm = spawn('npm', ['start'], { cwd: project, env: { ...env, PORT: String(port) }, detached: true })
  let output = ''
  let isRunning = true
  for (const stream of [npm.stdout, npm.stderr]) stream.on('data', (chunk) => (output += chunk))
  // The streams close when the last process that shares them has ended.
  const closed = once(npm, 'close').then(() => (isRunning = false))
  onTestFinished(() => void (isRunning && process.kill(-npm.pid!, 'SIGKILL')))
  await expect.poll(() => output.match(/ is ready/g)?.length ?? output, { timeout: 180_000 }).toBe(3)

  const [placing, paying] = codeBlocks('examples/nestjs/README.md').filter(({ code }) =>
    code.startsWith('curl'),
  )
  const send = (commands) => JSON.parse(run('sh', ['-c', commands.replaceAll(':3000', `:${port}`)], project))
  const place = () => send(placing.code)
  const order = place()
  expect(order).toMatchObject({ customer: 'ada', item: 'keyboard', quantity: 2 })
  expect(place()).toEqual(order)
  await expect
    .poll(() => send(`ID=${order.id}\n${paying.code}`), { timeout: 60_000 })
    .toMatchObject({ status: 'paid', trackingNumber: expect.any(String) })

  process.kill(-npm.pid!, 'SIGINT')
  await closed
  expect(output).not.toContain('ERROR')
})

it.each([10, 11, 12])(
  'the conventions, the pipeline and the guides hold on NestJS %i',
  { timeout: INSTALL_MS },
  (major) => {
    const other = mkdtempSync(join(folder, 'nest-'))
    writeFileSync(join(other, 'package.json'), '{ "private": true, "type": "module" }')
    const nest = [`@nestjs/core@${major}`, `@nestjs/common@${major}`, `@nestjs/testing@${major}`]
    run(
      'npm',
      [...INSTALL, tarball, ...nest, 'class-validator', 'class-transformer', 'libsql', '@types/node@20'],
      other,
    )
    for (const file of [
      'application.js',
      'configuration.js',
      'conventions.js',
      'refusals.js',
      'pipeline',
      'workflows.js',
      'installed-version.js',
    ])
      cpSync(join('test/nestjs', file), join(other, file), { recursive: true })
    expect(run('node', ['installed-version.js'], other)).toBe('passed\n')

    expectDocumentedOutput(programs, other)
  },
)
