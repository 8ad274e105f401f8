import { useEffect, useState } from 'preact/hooks'
import type {
  ActionEvent,
  ActionName,
  Failure,
  ViewEvent,
  ViewName,
  Views,
} from '../../../src/tools/console/api.ts'
import { queryString } from './route.ts'
import { readEvents } from './server-sent-events.ts'
import { store, stored, update } from './state.ts'

const RECONNECT_MS = 1_000
/**
 * Time after which a stream is replaced, in ms. A browser has six connections to a host for all its windows, and does not notice
 * that a tunnel has gone silent.
 */
const STREAM_MS = 4_000
/** Longest wait for a stream to open, in ms. */
const OPEN_MS_MAX = 15_000

/** The page's own code for a console process that does not answer. */
export const UNREACHABLE = 'CONSOLE_UNREACHABLE'

/** A `ViewEvent`, by the type of its data, which the compiler can infer. */
export type EventOf<Data> =
  | { type: 'data'; atMs: number; data: Data }
  | Extract<ViewEvent, { type: 'failed' }>

let linkedToken: string | undefined

/** Moves the token of the printed link from the address bar to storage, so that a copied URL does not contain it. */
export function takeToken(): void {
  const token = new URLSearchParams(location.hash.slice(1)).get('token')
  if (token === null) return
  linkedToken = token
  store('token', token)
  history.replaceState(null, '', location.pathname + location.search)
}

/**
 * The latest event of a view; undefined before the first. After the query changes, the earlier event stays until the next.
 * A hidden tab closes its stream, so that the console stops polling the engines.
 */
export function useView<Name extends ViewName>(
  name: Name,
  query: Views[Name]['query'],
): EventOf<Views[Name]['data']> | undefined {
  const [event, setEvent] = useState<ViewEvent<Name>>()
  const path = `events/${name}${queryString({ ...query })}`
  useEffect(() => {
    let stream = new AbortController()
    const restart = (): void => {
      stream.abort()
      stream = new AbortController()
      if (!document.hidden) void follow(path, stream.signal, setEvent)
    }
    restart()
    document.addEventListener('visibilitychange', restart)
    return () => {
      document.removeEventListener('visibilitychange', restart)
      stream.abort()
    }
  }, [path])
  return event
}

export async function commandOf(
  name: ActionName,
  body: string,
  signal: AbortSignal,
): Promise<string | Failure> {
  try {
    return (await (await request(`commands/${name}`, signal, body)).json()).command
  } catch (error) {
    return failureOf(error)
  }
}

/** Runs an action. Its last event is always `done` or `failed`. */
export async function* runAction<Name extends ActionName>(
  name: Name,
  body: object,
  signal: AbortSignal,
): AsyncGenerator<ActionEvent<Name>> {
  try {
    const response = await request(`actions/${name}`, signal, JSON.stringify(body))
    for await (const event of readEvents<ActionEvent<Name>>(response.body!)) {
      yield event
      if (event.type === 'done' || event.type === 'failed') return
    }
    throw new Error('The response ended before the result.')
  } catch (error) {
    const failure = failureOf(error)
    yield { type: 'failed', failure: error instanceof Refusal ? failure : { ...failure, outcome: 'unknown' } }
  }
}

async function follow<Name extends ViewName>(
  path: string,
  signal: AbortSignal,
  onEvent: (event: ViewEvent<Name>) => void,
): Promise<void> {
  while (!signal.aborted) {
    const stream = new AbortController()
    const end = (): void => stream.abort('ended')
    let timer = setTimeout(() => stream.abort(`No answer within ${OPEN_MS_MAX} ms.`), OPEN_MS_MAX)
    signal.addEventListener('abort', end)
    try {
      // The console may have been restarted with other flags.
      update({ session: await (await request('session', stream.signal)).json() })
      const response = await request(path, stream.signal)
      clearTimeout(timer)
      timer = setTimeout(end, STREAM_MS)
      for await (const event of readEvents<ViewEvent<Name>>(response.body!)) {
        if (event.type === 'data') update({ dataMs: event.atMs })
        onEvent(event)
      }
    } catch (error) {
      if (stream.signal.reason === 'ended') continue
      onEvent({ type: 'failed', failure: failureOf(error) })
    } finally {
      clearTimeout(timer)
      signal.removeEventListener('abort', end)
    }
    await new Promise((resolve) => setTimeout(resolve, RECONNECT_MS))
  }
}

async function request(path: string, signal: AbortSignal, body?: string): Promise<Response> {
  // Storage comes first: another tab may have opened the link of a later start.
  const authorization = `Bearer ${stored('token') ?? linkedToken ?? ''}`
  const response = await fetch(
    `/api/${path}`,
    body === undefined
      ? { signal, headers: { authorization } }
      : { signal, method: 'POST', body, headers: { authorization, 'content-type': 'application/json' } },
  )
  if (!response.ok) throw new Refusal('refused', { cause: await response.json() })
  return response
}

/** A response with a status of 400 or above. Its cause is the `Failure` of the body. */
class Refusal extends Error {}

function failureOf(error: unknown): Failure {
  return error instanceof Refusal ? (error.cause as Failure) : { code: UNREACHABLE, message: String(error) }
}
