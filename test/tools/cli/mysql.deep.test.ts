// The commands on servers that need a version or a configuration of their own.
import { expect, it, onTestFinished } from 'vitest'
import { startRealMariaDb } from '../../interop/real-mariadb.ts'
import { sharedMariaDb } from '../../interop/shared-engines.ts'
import { accountUrl, runMysql } from '../mysql-accounts.ts'
import { EXIT, fenbu } from './command-line.ts'

it('fenbu tx list names a missing XA_RECOVER_ADMIN without a stack trace', async () => {
  const { url } = await sharedMariaDb('conda')
  await fenbu('schema', 'migrate', url, '--for', 'log,transaction')
  const clerk = await accountUrl(url, ['all on *'])

  const { exitCode, stderr } = await fenbu('tx', 'list', '--url', clerk, '--database', `orders=${clerk}`)
  expect([exitCode, stderr]).toEqual([
    EXIT.FAILED,
    expect.stringMatching(/XA_RECOVER_ADMIN.*ENGINE_REFUSED/s),
  ])
  expect(stderr).not.toMatch(/^\s+at /m)
})

it('fenbu doctor advises on a primary without its semi-synchronous replica', async () => {
  const semiSync = ['--rpl-semi-sync-master-enabled=ON', '--rpl-semi-sync-master-timeout=1']
  const server = await startRealMariaDb('debian', ['--log-bin', '--sync-binlog=1', ...semiSync])
  onTestFinished(() => server.stop())
  await runMysql(server.url, 'create database shop')
  const url = server.url.replace(/mysql$/, 'shop')
  await fenbu('schema', 'migrate', url)

  expect(await fenbu('doctor', url)).toMatchObject({
    exitCode: EXIT.OK,
    stdout: expect.stringMatching(/advice +semi-synchronous replication has fallen back/),
  })
})
