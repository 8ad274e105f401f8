import { expect, it, onTestFinished } from 'vitest'
import { startServer } from '../../src/server/index.ts'

it('refuses an unknown key in mq.users, at the start and at a reload', async () => {
  const mqWith = (key) => ({ users: [{ name: 'clerk', password: 'secret', permissions: {}, [key]: true }] })
  const refusal = { code: 'OPTION_UNKNOWN', message: expect.stringContaining('clerk: there is no option') }
  await expect(startServer({ temporary: true, port: 0, mq: mqWith('local') })).rejects.toMatchObject(refusal)

  const server = await startServer({ temporary: true, port: 0, mq: mqWith('isLocal') })
  onTestFinished(() => server.close())
  await expect(server.reloadUsers({ mq: mqWith('admin') })).rejects.toMatchObject(refusal)
})
