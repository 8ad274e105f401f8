import { firstValueFrom, from, toArray } from 'rxjs'
import { expect, it } from 'vitest'
import { VirtualPair } from './virtual-pair.ts'

it('RPC_IS_A_STREAM names a wrapper with which from() of RxJS reads the stream', async () => {
  const pair = new VirtualPair({
    async *watch() {
      yield* ['paid', 'shipped']
    },
  })
  const call = pair.client.service('s').watch()
  const error = await pair.soon(firstValueFrom(from(call)).catch((failure) => failure))
  expect(error.code).toBe('RPC_IS_A_STREAM')

  const [wrapper] = /from\(\(async.*$/.exec(error.message)
  const messages = new Function('from', 'call', `return ${wrapper}`)(from, call)
  expect(await pair.soon(firstValueFrom(messages.pipe(toArray())))).toEqual(['paid', 'shipped'])
})
