import { expect, it, onTestFinished, vi } from 'vitest'
import { UserHook, useLogger, warn } from '../../../src/platform/telemetry/index.ts'

function failOften(hook) {
  for (let call = 0; call < 100; call++) {
    hook.call(() => {
      throw Object.assign(new Error('down'), { parameters: 'private' })
    })
  }
}

function useVirtualTime() {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
}

it('without a logger, a hook causes ten process warnings in ten seconds', () => {
  useVirtualTime()
  const warned = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})

  failOften(new UserHook('onOne'))
  failOften(new UserHook('onOne'))
  expect(warned.mock.calls.map(([text]) => text)).toEqual(Array(10).fill('onOne failed: Error: down'))

  vi.advanceTimersByTime(10_000)
  failOften(new UserHook('onOne'))
  expect(warned).toHaveBeenCalledTimes(20)
})

it('in the log, a hook displaces no other warning, and its dropped reports are counted', () => {
  useVirtualTime()
  const records = []
  const add = (_message, fields) => records.push(fields)
  onTestFinished(useLogger({ info: add, warn: add, error: add }))

  failOften(new UserHook('onTwo'))
  warn('another problem', { type: 'Other' })
  vi.advanceTimersByTime(10_000)

  expect(records.slice(9)).toMatchObject([
    { type: 'FenbuHookFailure', error: { message: 'down' } },
    { type: 'Other' },
    { event: 'log.suppressed', count: 90 },
  ])
  expect(JSON.stringify(records)).not.toContain('private')
})
