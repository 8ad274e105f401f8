import type { ComponentChildren } from 'preact'
import type { Session } from '../../../src/tools/console/api.ts'

/** The state of the whole page, apart from its URL and language. */
interface State {
  readonly theme: 'light' | 'dark'
  readonly session?: Session
  /** The time of the shown data. The clock of the browser may differ from that of the console's machine. */
  readonly dataMs?: number
  /** Held here, because the row that opened a dialog disappears when its action succeeds. */
  readonly dialog?: ComponentChildren
}

const systemIsDark = matchMedia('(prefers-color-scheme: dark)')

export let state: State = { theme: preferredTheme() }

/** Fires `change` when the page must be rendered again. */
export const changes: EventTarget = new EventTarget()

export function update(next: Partial<State> = {}): void {
  state = { ...state, ...next }
  changes.dispatchEvent(new Event('change'))
}

systemIsDark.addEventListener('change', () => update({ theme: preferredTheme() }))

type Setting = 'token' | 'language' | 'theme'

export function stored(setting: Setting): string | undefined {
  try {
    return localStorage.getItem(`fenbu-console-${setting}`) ?? undefined
  } catch {
    return undefined
  }
}

export function store(setting: Setting, value: string): void {
  try {
    localStorage.setItem(`fenbu-console-${setting}`, value)
  } catch {
    // Without storage, the value lasts as long as the page.
  }
}

function preferredTheme(): State['theme'] {
  const chosen = stored('theme')
  return chosen === 'dark' || (chosen !== 'light' && systemIsDark.matches) ? 'dark' : 'light'
}
