// A development server evaluates a module again, while the objects of the first evaluation are still open.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import Libsql from 'libsql'
import { expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/index.ts'
import { openDedupeLog } from '../../src/rpc/index.ts'
import { startServer } from '../../src/server/index.ts'
import { kafkaTopic, openOutbox } from '../../src/transaction/index.ts'
import { openWorkflows } from '../../src/workflow/index.ts'
import { closing } from '../sql/clients/databases.ts'
import { openFileBank } from '../transaction/file-bank.ts'

const nothing = async () => {}
const newTopic = () => kafkaTopic({ send: nothing }, 'placed')

async function expectRemedy(code, action) {
  const message = expect.stringContaining('keep its results on globalThis')
  await expect(async () => await action()).rejects.toMatchObject({ code, message })
}

async function expectRemedyOnRepeat(code, action) {
  await action()
  await expectRemedy(code, action)
}

function newFolder() {
  const folder = mkdtempSync(join(tmpdir(), 'fenbu-second-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  return folder
}

function newDatabase() {
  const database = new Libsql(join(newFolder(), 'app.db'))
  onTestFinished(() => void database.close())
  return database
}

it('a second outbox, or a second topic for the first outbox, names the remedy', async () => {
  const database = newDatabase()
  const open = () => closing(openOutbox(database, { service: 'shop', topics: [newTopic()] }))
  const first = await open()

  await expect(open()).rejects.toThrow('an earlier outbox on this client is still open')
  await expectRemedy('OPTION_INVALID', open)
  await expectRemedy('OPTION_INVALID', () => first.publish(database, newTopic(), 1))

  await first.close()
  await expect(open()).resolves.toMatchObject({ problems: [] })
})

it('a second open of a directory or a port names the remedy', async () => {
  const data = newFolder()
  const { port } = await closing(startServer({ data, port: 0 }))
  await expectRemedy('SERVER_DATA_IN_USE', () => startServer({ data, port: 0 }))
  await expectRemedy('HOST_ADDRESS_IN_USE', () => startServer({ temporary: true, port }))

  const log = newFolder()
  await expectRemedyOnRepeat('FILE_LOCKED', () => closing(openDedupeLog(log)))
})

it('a second service, saga step or topic of an application names the remedy', async () => {
  const { log, left } = await openFileBank()
  const app = await closing(
    connect('embedded:', { transactions: { log, databases: { left }, topics: ['placed'] } }),
  )
  const { transactions } = app

  await expectRemedyOnRepeat('RPC_ALREADY_PROVIDED', () => app.provide('stock', { take: nothing }))
  await expectRemedyOnRepeat('OPTION_INVALID', () =>
    transactions.step('pay', { action: nothing, cancel: nothing }),
  )
  await expectRemedy('OPTION_INVALID', () => transactions.run((tx) => tx.publish(newTopic(), 1)))
})

it('a second workflow or schedule names the remedy', async () => {
  const workflows = await closing(openWorkflows(newDatabase()))
  await expectRemedyOnRepeat('OPTION_INVALID', () => workflows.define('welcome', nothing))
  await expectRemedyOnRepeat('OPTION_INVALID', () => workflows.schedule('report', '0 3 * * *', nothing))
})
