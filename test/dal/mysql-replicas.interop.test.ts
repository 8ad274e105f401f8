import mysql from 'mysql2/promise'
import { expect, it, onTestFinished } from 'vitest'
import { mysqlReplication } from '../../src/dal/engines/mysql-replication.ts'
import { startRealMariaDb } from '../interop/real-mariadb.ts'
import { mysqlReplicas } from './mysql-replicas.ts'

mysqlReplicas('MariaDB')

it('counts what a MariaDB server has written and replicated in its former role, without log_slave_updates', async () => {
  const server = await startRealMariaDb('debian', ['--log-bin=binlog', '--server-id=10'])
  const connection = await mysql.createConnection({ uri: server.url, rowsAsArray: true })
  onTestFinished(() => connection.end().finally(server.stop))
  const session = { query: async ({ sql }) => ({ rows: (await connection.query(sql))[0] }) }

  await connection.query('create database written_as_primary')
  const formerPrimary = await mysqlReplication.replayOf(session)
  expect(formerPrimary.hasReached(await mysqlReplication.positionOf(session))).toBe(true)

  // The server has followed another primary, and has been promoted again.
  await connection.query(`set global gtid_slave_pos = '0-11-300'`)
  expect(formerPrimary.hasReached(await mysqlReplication.positionOf(session))).toBe(false)
})

it('counts a MariaDB replica without log_slave_updates as ahead only after a failover', async () => {
  const server = await startRealMariaDb('debian', ['--server-id=10'])
  const connection = await mysql.createConnection({ uri: server.url, rowsAsArray: true })
  onTestFinished(() => connection.end().finally(server.stop))
  const session = { query: async ({ sql }) => ({ rows: (await connection.query(sql))[0] }) }

  await connection.query(`set global gtid_slave_pos = '0-2-9'`)
  const [[[database]]] = await connection.query('select crc32(database())')
  const replay = await mysqlReplication.replayOf(session)
  expect(replay.isAheadOf(`2@${database}@0-2-9@0-2-9,1-3-4`)).toBe(false)
  expect(replay.isAheadOf(`2@${database}@0-2-9@0-1-5,0-2-9`)).toBe(true)
})
