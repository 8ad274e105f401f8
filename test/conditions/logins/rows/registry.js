import { openRegistry } from 'fenbu/registry'
import { closing, uniqueName } from '../../cell.js'
import { onEngines } from '../accounts.js'

const watching = (open) => async (url, options) => {
  const registry = closing(await open(url, options))
  async function use() {
    for await (const _list of registry.watch(uniqueName())) break
  }
  return { use, problem: () => registry.status().problem }
}

export const rows = {
  ...onEngines('a watch', ['postgres', 'redis', 'fenbu'], {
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
