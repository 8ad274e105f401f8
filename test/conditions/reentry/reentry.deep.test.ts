import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll } from 'vitest'
import { startServer } from '../../../src/server/index.ts'
import { freePort } from '../../free-port.ts'
import { reentryCells } from './suite.ts'

// Only a cluster has the byte map.
const data = await mkdtemp(join(tmpdir(), 'fenbu-reentry-'))
const port = await freePort()
const member = await startServer({ data, port, cluster: { members: [`127.0.0.1:${port}`] } })
afterAll(async () => {
  await member.close()
  await rm(data, { recursive: true })
})

await reentryCells(({ needs }) => !needs.includes('mysql') && !needs.includes('redis'), {
  cluster: () => `fenbu://127.0.0.1:${port}`,
})
