import { expect, it } from 'vitest'
import { readLinearizably } from '../../src/coordination/linearizable-read.ts'
import type { Request } from '../../src/coordination/request.ts'
import { ByteReader } from '../../src/platform/bytes/index.ts'
import { operations, syncReply } from '../../src/protocols/zookeeper/index.ts'
import { encoded } from '../server/coordination/memory-coordinator.ts'

const READ: Request<{ path: string; watch: boolean }, string> = {
  what: 'get /a',
  operation: operations.getData,
  fields: { path: '/a', watch: false },
  result: () => 'read',
}

/** A session that answers each call over the next connection of a list. */
function sessionOver(connections: readonly number[], answerSync: (request: Uint8Array) => Uint8Array) {
  const asked: string[] = []
  return {
    asked,
    connections: 0,
    async call<Fields, Result>({ operation, fields, result }: Request<Fields, Result>): Promise<Result> {
      this.connections = connections[asked.length]!
      asked.push(operation.kind)
      return result(0, new ByteReader(answerSync(encoded(operation.request, fields))))
    },
  }
}

it('a linearizable read is retried when the connection breaks between its sync and the read', async () => {
  const session = sessionOver([1, 2, 2, 2], syncReply)
  expect(await readLinearizably(session, READ, () => ({}))).toBe('read')
  expect(session.asked).toEqual(['sync', 'read', 'sync', 'read'])
})

it('a linearizable read is refused by a server that sends its question back', async () => {
  const session = sessionOver([1, 1], (request) => request)
  await expect(readLinearizably(session, READ, () => ({}))).rejects.toMatchObject({
    code: 'COORDINATION_UNIMPLEMENTED',
  })
})

it('the path of any other sync is sent back as it came', () => {
  for (const path of ['/', '/a', 'fenbu:strict', 'fenbu:strict!']) {
    const request = encoded(operations.sync.request, { path })
    expect(syncReply(request)).toBe(request)
  }
})
