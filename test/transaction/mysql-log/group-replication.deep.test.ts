import { randomUUID } from 'node:crypto'
import mysql from 'mysql2/promise'
import { expect, it, onTestFinished } from 'vitest'
import { openDecisionLog } from '../../../src/transaction/log/open.ts'
import { startRealMariaDb } from '../../interop/real-mariadb.ts'

it('refuses a log on a member of a multi-primary group, also for an ordinary account', async () => {
  const server = await startRealMariaDb('conda', ['--plugin-load-add=group_replication.so'])
  onTestFinished(() => server.stop())
  const admin = await mysql.createConnection({ uri: server.url, multipleStatements: true })
  onTestFinished(() => admin.end())
  await admin.query(`create database shop; create user shop; grant all on shop.* to shop;
    set global group_replication_group_name = '${randomUUID()}'`)
  const url = Object.assign(new URL(server.url), { username: 'shop', pathname: '/shop' }).href
  await using log = await openDecisionLog(url, [], 10_000)

  await admin.query('set global group_replication_single_primary_mode = OFF')
  await expect(openDecisionLog(url, [], 10_000)).rejects.toMatchObject({
    code: 'OPTION_INVALID',
    message: expect.stringContaining('group_replication_single_primary_mode = ON'),
  })

  // A log that is open connects again.
  const [threads] = await admin.query(`select id from information_schema.processlist where user = 'shop'`)
  for (const { id } of threads) await admin.query(`kill ${id}`).catch(() => {})
  await expect.poll(() => log.known(['nobody']).catch(String)).toEqual([])
}, 120_000)
