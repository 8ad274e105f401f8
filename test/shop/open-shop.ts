import { freePort } from '../free-port.ts'
import { type Program, runShop, shopFolder } from './shop-process.ts'

/** The fields of `GET /state` that the tests read. */
export interface ShopState {
  readonly token: string
  readonly processes: readonly { readonly name: string; readonly pid: number; readonly state: string }[]
  readonly happenings: readonly { readonly name: string; readonly pid: number; readonly state: string }[]
  readonly registry: {
    readonly services: readonly {
      readonly service: string
      readonly instances: readonly { readonly name: string; readonly pid: string }[]
    }[]
  }
  readonly governance: {
    readonly avoided: readonly {
      readonly caller: string
      readonly instance: string
      readonly reason: string
    }[]
  }
  readonly orders: readonly {
    readonly requestId: string
    readonly result: string
    readonly stages?: readonly string[]
    readonly journeys: readonly { readonly caller: string; readonly service: string }[]
  }[]
}

/** A shop that is open for customers, in a folder of its own. */
export interface OpenShop {
  readonly program: Program
  readonly folder: string
  /** URL of the gateway. */
  readonly url: string
  close(): Promise<void>
}

export const RUN = 'open'
/** Initial stock of each item. */
export const STOCK = 900

/** Starts a shop. `args` are further flags of `npm start`. */
export async function openShop(...args: readonly string[]): Promise<OpenShop> {
  const folder = await shopFolder()
  const program = runShop(
    folder.path,
    ...['--port', String(await freePort()), '--run', RUN, '--stock', String(STOCK), ...args],
  )
  const [, url = ''] = await program.printed(/curl -s -X POST (http:\S+)\/orders/)
  return {
    program,
    folder: folder.path,
    url,
    async close() {
      await program.interrupt()
      await folder.remove()
    },
  }
}

export async function stateOf(url: string): Promise<ShopState> {
  return (await (await fetch(`${url}/state`)).json()) as ShopState
}

/** Follows `GET /events` until a state is as wanted; resolves with it. */
export async function stateWhere(url: string, wanted: (state: ShopState) => boolean): Promise<ShopState> {
  const leave = new AbortController()
  const response = await fetch(`${url}/events`, { signal: leave.signal })
  let text = ''
  try {
    for await (const part of response.body!.pipeThrough(new TextDecoderStream())) {
      text += part
      const events = text.split('\n\n')
      text = events.pop() ?? ''
      for (const event of events) {
        const [, data] = /^data: (.*)$/m.exec(event) ?? []
        const state = data === undefined ? undefined : (JSON.parse(data) as ShopState)
        if (state && wanted(state)) return state
      }
    }
  } finally {
    leave.abort()
  }
  throw new Error('the gateway ended the events')
}
