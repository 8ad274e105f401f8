import { ambientCall, type CurrentCall } from './call-context.ts'

/** @internal */
export { ambientCall, outsideCalls } from './call-context.ts'

/** The call whose handler is running; undefined outside of handlers, and for what one has left running. @internal */
export function runningCall(): CurrentCall | undefined {
  const call = ambientCall()
  return call?.ended === false ? call : undefined
}
