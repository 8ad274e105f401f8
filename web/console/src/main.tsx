import { type FunctionComponent, render, type VNode } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'
import type { ViewName } from '../../../src/tools/console/api.ts'
import { takeToken } from './client.ts'
import { ClusterView } from './pages/cluster.tsx'
import { LocksView, ZnodeView } from './pages/locks.tsx'
import { OverviewView } from './pages/overview.tsx'
import { QueuesView, QueueView } from './pages/queues.tsx'
import { ServicesView, ServiceView } from './pages/services.tsx'
import { OutboxView, TransactionsView, TransactionView } from './pages/transactions.tsx'
import { RunsView, SchedulesView } from './pages/workflow-lists.tsx'
import { RunView, WorkflowsView } from './pages/workflows.tsx'
import { badge } from './parts/text.tsx'
import { currentPlace, navigate, urlOf } from './route.ts'
import { changes, state, store, update } from './state.ts'
import { language, setLanguage, t } from './words/language.ts'

/** The pages in the order of their keys 1 to 7, each with the path of its icon. */
const PAGES = [
  ['overview', 'M2 10h4l2.5-6 3 12 2.5-6h4'],
  ['services', 'M10 2.5 17 6v8l-7 3.5L3 14V6zM3 6l7 3.5L17 6M10 9.5v8'],
  ['queues', 'M2.5 5v10M6.5 5v10M10.5 5v10M13 10h5m-2.5-2.5L18 10l-2.5 2.5'],
  ['transactions', 'M3 6.5h13.5m-3-3 3 3-3 3M17 13.5H3.5m3-3-3 3 3 3'],
  ['locks', 'M4 9h12v8.5H4zM6.5 9V6a3.5 3.5 0 0 1 7 0v3M10 12v2.5'],
  ['cluster', 'M3 3.5h14v5H3zM3 11.5h14v5H3zM6 6h.5M6 14h.5'],
  ['workflows', 'M2.5 3h6v5h-6zM11.5 12h6v5h-6zM8.5 5.5h6V12'],
] as const

type PageName = (typeof PAGES)[number][0]

const VIEWS: Readonly<Record<ViewName, readonly [PageName, FunctionComponent<{ subject: string }>]>> = {
  overview: ['overview', OverviewView],
  services: ['services', ServicesView],
  service: ['services', ServiceView],
  queues: ['queues', QueuesView],
  queue: ['queues', QueueView],
  transactions: ['transactions', TransactionsView],
  transaction: ['transactions', TransactionView],
  outbox: ['transactions', OutboxView],
  locks: ['locks', LocksView],
  znode: ['locks', ZnodeView],
  cluster: ['cluster', ClusterView],
  workflows: ['workflows', WorkflowsView],
  runs: ['workflows', RunsView],
  schedules: ['workflows', SchedulesView],
  run: ['workflows', RunView],
}

function Console(): VNode {
  const { view, subject = '' } = currentPlace()
  const [page, Content] = VIEWS[view]
  const key = `${view} ${subject}`
  const main = useRef<HTMLElement>(null)
  const shown = useRef(key)
  // The link that led to a view is gone, so the next Tab starts at the view's top.
  useLayoutEffect(() => {
    if (shown.current === key) return
    shown.current = key
    main.current?.focus()
    scrollTo(0, 0)
  }, [key])
  return (
    <>
      <button type="button" class="skip" onClick={() => main.current?.focus()}>
        {t.skip}
      </button>
      <Sidebar page={page} />
      <main ref={main} tabIndex={-1}>
        <Content key={key} subject={subject} />
      </main>
      {state.dialog}
    </>
  )
}

function Sidebar({ page }: { readonly page: PageName }): VNode {
  const { session, theme } = state
  const [otherTheme, otherLanguage] = [
    theme === 'dark' ? 'light' : 'dark',
    language === 'en' ? 'zh-CN' : 'en',
  ] as const
  const switchTheme = (): void => {
    store('theme', otherTheme)
    update({ theme: otherTheme })
  }
  return (
    <aside>
      <p class="brand">
        <img src="/icon.svg" alt="" /> <strong>fenbu</strong> {t.console}
      </p>
      <nav aria-label={t.console}>
        {PAGES.map(([name, icon], at) => (
          <a
            key={name}
            href={urlOf(name)}
            aria-current={name === page && 'page'}
            aria-keyshortcuts={`${at + 1}`}
          >
            <svg viewBox="0 0 20 20" aria-hidden="true">
              <path d={icon} />
            </svg>
            {t.pages[name]}
            <span class="key" aria-hidden="true">
              {t.shortcut(String(at + 1))}
            </span>
          </a>
        ))}
      </nav>
      <footer>
        {session &&
          badge(session.canWrite ? 'warning' : 'neutral', session.canWrite ? t.canWrite : t.readOnly)}
        <span class="quiet">{session && `v${session.version}`}</span>
        <button type="button" lang={otherLanguage} onClick={() => setLanguage(otherLanguage)}>
          {otherLanguage === 'en' ? 'English' : '中文'}
        </button>
        <button type="button" onClick={switchTheme}>
          {t.themes[otherTheme]}
        </button>
      </footer>
    </aside>
  )
}

function draw(): void {
  document.documentElement.lang = language
  document.documentElement.style.colorScheme = state.theme
  render(<Console />, document.body)
}

addEventListener('keydown', (event) => {
  const isTyping = (event.target as Element).matches('input, textarea, select')
  if (isTyping || document.querySelector('dialog[open]') || event.ctrlKey || event.metaKey || event.altKey)
    return
  const page = PAGES[Number(event.key) - 1]?.[0]
  const search = event.key === '/' && document.querySelector<HTMLElement>('input[name=search]')
  if (page) navigate(urlOf(page))
  if (search) search.focus()
  if (page || search) event.preventDefault()
})
// The link of a later start differs only in its fragment, so pasting it does not load the page again.
addEventListener('hashchange', takeToken)
changes.addEventListener('change', draw)
takeToken()
draw()
