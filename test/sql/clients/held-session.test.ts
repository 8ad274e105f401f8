import { setImmediate } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { prismaSession } from '../../../src/transaction/resource/orm/held-session.ts'
import { gate } from '../../transaction/manual-timeout.ts'

it('rolls back only after the last statement of an operation of Prisma', async () => {
  const sent = []
  let intercept = () => {}
  const hold = async (interceptor) => {
    intercept = interceptor
    return { query: async (text) => sent.push(text) && [], release() {} }
  }
  const session = await prismaSession({ dialect: 'postgres', hold })
  const reply = gate()
  const nestedWrite = intercept(undefined, async () => {
    sent.push('parent')
    await reply.opened
    sent.push('child')
  })
  const rollback = session.query('rollback')
  await setImmediate()
  reply.open()
  await Promise.all([nestedWrite, rollback])
  expect(sent).toEqual(['commit', 'parent', 'child', 'rollback'])
})
