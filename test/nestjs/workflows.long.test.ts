import 'reflect-metadata'
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { expect, it, onTestFinished, vi } from 'vitest'
import { FENBU_APP, FENBU_WORKFLOWS, FenbuModule, Schedule } from '../../src/nestjs/index.ts'
import { testWorkflows } from '../../src/testing/index.ts'
import { Worker } from '../../src/workflow/worker/worker.ts'
import { modulesOf } from '../loaded-modules.ts'
import { codeOf, DAY_MS, latch, memoryDatabase } from '../workflow/setup.ts'

const APPLICATION = 'test/nestjs/workflows-process.js'

async function create(metadata) {
  class Root {}
  Module(metadata)(Root)
  const nest = await NestFactory.createApplicationContext(Root, { logger: false, abortOnError: false })
  onTestFinished(() => nest.close())
  return nest
}

async function boot(options) {
  const nest = await create({ imports: [FenbuModule.forRootAsync({ useFactory: () => options })] })
  return nest.get(FENBU_APP)
}

/** Resolves when the process has ended by itself. */
async function outputOfProcess(...args: string[]): Promise<string> {
  const running = promisify(execFile)(process.execPath, args)
  onTestFinished(() => void running.child.kill())
  return (await running).stdout
}

it('an application with only a database stays alive for its schedule, and ends when it is closed', async () => {
  expect(await outputOfProcess(APPLICATION)).toBe('closed after a tick\n')
})

it.each(['constructor', 'onModuleInit', 'onApplicationBootstrap'])(
  "the process ends after a failure in a provider's %s",
  async (part) => expect(await outputOfProcess(APPLICATION, part)).toBe(`${part} has failed\n`),
)

// It has a process of its own, because the log drops a warning that follows many others.
it('an application with workflows and no URL warns when it provides a service', async () => {
  const program = `import { NestFactory } from '@nestjs/core'
    import { FENBU_APP, FenbuModule } from 'fenbu/nestjs'
    import Libsql from 'libsql'
    const root = FenbuModule.forRoot({ workflows: { client: new Libsql(':memory:') } })
    const nest = await NestFactory.createApplicationContext(root)
    await nest.get(FENBU_APP).provide('stock', { left: () => 3 }, { methods: ['left'] })
    await nest.close()`
  expect(await outputOfProcess('--input-type=module', '--eval', program)).toContain('has no registry')
})

it('an application with workflows reads FENBU_URL, and one without them still needs a URL', async () => {
  await expect(boot({})).rejects.toThrow('no URL was given')
  vi.stubEnv('FENBU_URL', 'embedded:')
  const app = await boot({ workflows: { client: memoryDatabase() } })
  expect(app.status.coordination.state).toBe('connected')
})

it('checks the option workflows, and applies createTables of the root module to it', async () => {
  const client = memoryDatabase()
  await expect(boot({ workflows: true })).rejects.toThrow('{ client: DataSource }')
  await expect(boot({ workflows: { client: class DataSource {} } })).rejects.toThrow(
    'list the token in inject',
  )
  expect(await codeOf(boot({ workflows: { client, workers: 2 } }))).toBe('OPTION_UNKNOWN')
  expect(await codeOf(boot({ createTables: false, workflows: { client } }))).toBe('ENGINE_TABLE_MISSING')
})

// The deep test runs the guide's program, which does the same with `overrideProvider` of @nestjs/testing.
it('testWorkflows in place of the provider skips time for @Schedule, and is closed with the application', async () => {
  const hours = []
  class Reports {
    send(_flow, { at }) {
      hours.push(at.getUTCHours())
    }
  }
  Schedule('report', '0 3 * * *', { timeZone: 'Asia/Shanghai' })(Reports.prototype, 'send')
  const client = memoryDatabase()
  const workflows = await testWorkflows(client)
  const root = FenbuModule.forRoot({ workflows: { client } })
  root.providers = root.providers.map((each) =>
    each.provide === FENBU_WORKFLOWS ? { provide: FENBU_WORKFLOWS, useValue: workflows } : each,
  )

  const nest = await create({ imports: [root], providers: [Reports] })
  await workflows.advance(2 * DAY_MS)
  expect(hours).toEqual([19, 19])
  await nest.close()
  expect(() => workflows.define('late', () => {})).toThrow('after close()')
})

it('a handle triggers a scheduled method, which gets the drain time of the option workflows', async () => {
  const close = vi.spyOn(Worker.prototype, 'close')
  onTestFinished(() => close.mockRestore())
  const begun = latch()
  class Reports {
    send() {
      return begun.resolve() ?? latch()
    }
  }
  Schedule('report', '0 0 29 2 *', { catchUpMs: 0 })(Reports.prototype, 'send')
  const root = FenbuModule.forRoot({ workflows: { client: memoryDatabase(), drainTimeoutMs: 7 } })
  const nest = await create({ imports: [root], providers: [Reports] })

  await nest.get(FENBU_WORKFLOWS).handle('report').trigger()
  await begun
  await nest.close()
  expect(close.mock.calls).toEqual([[7]])
})

it('an application without the option loads no module of fenbu/workflow', async () => {
  const program = `import { NestFactory } from '@nestjs/core'
    import { FenbuModule } from 'fenbu/nestjs'
    const nest = await NestFactory.createApplicationContext(FenbuModule.forRoot({ url: 'static:' }), { logger: false })
    await nest.close()`
  const modules = (await modulesOf(() => ['--input-type=module', '--eval', program])).flat()
  expect(modules).toContain('nestjs/workflows/provider.js')
  expect(modules.filter((path) => path.startsWith('workflow/'))).toEqual([])
})
