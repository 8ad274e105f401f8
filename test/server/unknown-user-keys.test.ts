import { expect, it, onTestFinished } from 'vitest'
import { startServer } from '../../src/server/index.ts'
import { logged } from './logged.ts'

it('warns of an unknown key in mq.users, at the start and at a reload', async () => {
  const warnings = logged('warning')
  const mqWith = (key) => ({ users: [{ name: 'clerk', password: 'secret', permissions: {}, [key]: true }] })
  const server = await startServer({ temporary: true, port: 0, mq: mqWith('local') })
  onTestFinished(() => server.close())
  await server.reloadUsers({ mq: mqWith('isLocal') })
  await server.reloadUsers({ mq: mqWith('admin') })

  const keys = warnings.flatMap(({ problem }) => /the key "(\w+)" of user "clerk"/.exec(problem)?.[1] ?? [])
  expect(keys).toEqual(['local', 'admin'])
})
