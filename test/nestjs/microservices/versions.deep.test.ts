import { execFile } from 'node:child_process'
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { startServer, type TestServer } from '../../../src/testing/index.ts'
import { sharedRabbitMq } from '../../interop/shared-engines.ts'
import { thirdPartyPackage } from '../../interop/third-party.ts'
import { attempt, env, packCopy, run } from '../../packaging/empty-project.ts'
import { expectDocumentedOutput, guideSamples } from '../guide-samples.ts'

const INSTALL_MS = 1_200_000
const INSTALL = ['install', '--no-audit', '--no-fund', '--ignore-scripts', '--prefer-offline']
const folder = mkdtempSync(join(tmpdir(), 'fenbu-nest-transport-'))
const { programs, fragments } = guideSamples(['docs/guide/nestjs-microservices.md'])
const inboxSample = {
  title: 'the handler with the inbox',
  code: `import { Ctx, EventPattern, Payload, RmqContext } from '@nestjs/microservices'
    export class Billing {
      source!: { transaction(work: (tx: any) => unknown): unknown }
      inbox: any
      ${fragments.find(({ code }) => code.includes('@Ctx')).code}
    }`,
  output: '',
}
let tarball = ''
let server: TestServer

beforeAll(async () => {
  tarball = packCopy(folder)
  server = await startServer()
}, INSTALL_MS)

afterAll(async () => {
  await server.close()
  rmSync(folder, { recursive: true, force: true })
})

describe.each([10, 11, 12])('FenbuTransport on NestJS %i', (major) => {
  const project = join(folder, `nest-${major}`)
  // As in the projects of `nest new`.
  const type = major < 12 ? 'commonjs' : 'module'

  beforeAll(() => {
    cpSync(import.meta.dirname, join(project, 'suite'), { recursive: true })
    writeFileSync(join(project, 'suite/package.json'), '{ "type": "module" }')
    writeFileSync(join(project, 'package.json'), JSON.stringify({ private: true, type }))
    const nest = ['common', 'core', 'microservices', 'platform-express', 'testing'].map(
      (name) => `@nestjs/${name}@${major}`,
    )
    run(
      'npm',
      [...INSTALL, tarball, ...nest, 'amqplib', 'amqp-connection-manager', '@types/node@20'],
      project,
    )
  }, INSTALL_MS)

  it.each(['fenbu', 'RabbitMQ'])('passes the suite on %s', async (broker) => {
    const url = broker === 'fenbu' ? server.amqpUrl : (await sharedRabbitMq()).url
    // It must not block, because the test server's proxy is in this process.
    const { stdout } = await promisify(execFile)('node', ['suite/installed-version.js', url], {
      cwd: project,
      env,
      timeout: 100_000,
    })
    expect(stdout).toMatch(/passed\n$/)
  })

  it(`runs the program of the guide as ${type === 'module' ? 'an ES module' : 'CommonJS, also in Jest'}`, async () => {
    expectDocumentedOutput([...programs, inboxSample], project)
    if (type === 'module') return

    await thirdPartyPackage('jest')
    const compiled = readFileSync(join(project, 'guide-0.js'), 'utf8')
    writeFileSync(join(project, 'guide.spec.js'), compiled.replace('void main()', "it('runs', main, 60_000)"))
    const jest = resolve('test/interop/node_modules/jest/bin/jest.js')
    const { status, stderr } = attempt('node', [jest, '--transform={}', 'guide.spec.js'], project)
    expect(stderr).toMatch(/Tests: +1 passed/)
    expect(stderr).not.toContain('did not exit')
    expect(status).toBe(0)
  })
})
