import assert from 'node:assert/strict'
import { openRegistry } from 'fenbu/registry'
import { closing, reportOf, uniqueName, withoutLogger } from '../../cell.js'
import { changed, ENGINES, onEngines } from '../accounts.js'

const watching = (open) => async (url, options) => {
  const registry = closing(await open(url, options))
  async function use() {
    for await (const _list of registry.watch(uniqueName())) break
  }
  return { use, problem: () => registry.status().problem }
}

export const rows = {
  'a watch whose reads are refused': {
    conditions: ['no password'],
    gate: ['no password'],
    async check() {
      const { url } = await ENGINES.fenbu.open()
      withoutLogger()
      closing(await openRegistry(changed(url, { username: '', password: '' }))).watch('orders')
      assert.match(
        (await reportOf('FenbuRegistry')).problem,
        /refuses to list orders.*requires a user and a password/,
      )
    },
  },
  ...onEngines('a watch', ['postgres', 'mysql', 'redis', 'fenbu'], {
    covers: ['registry openRegistry'],
    gate: { postgres: ['a wrong database'], fenbu: ['an untrusted certificate'] },
    open: watching(openRegistry),
  }),
  ...onEngines('a watch of Dubbo', ['fenbu'], {
    covers: ['dubbo openDubboRegistry'],
    open: watching(async (...args) => (await import('fenbu/dubbo')).openDubboRegistry(...args)),
  }),
  ...onEngines('a watch of Spring Cloud', ['fenbu'], {
    covers: ['spring-cloud openSpringRegistry'],
    open: watching(async (...args) => (await import('fenbu/spring-cloud')).openSpringRegistry(...args)),
  }),
}
