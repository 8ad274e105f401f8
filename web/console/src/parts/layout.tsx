import { type ComponentChildren, Fragment, type VNode } from 'preact'
import { useEffect } from 'preact/hooks'
import type { Page } from '../../../../src/tools/console/api.ts'
import type { EventOf } from '../client.ts'
import { currentPlace, type ListPrefix, listQuery, navigate, urlOf, urlWith } from '../route.ts'
import { clock, number } from '../words/format.ts'
import { t } from '../words/language.ts'
import { FailureNotice, names } from './text.tsx'

interface ViewProps<Data> {
  readonly title: string
  /** The list to which this detail view belongs. */
  readonly parent?: 'services' | 'queues' | 'transactions' | 'workflows'
  readonly tabs?: readonly (keyof typeof t.tabs)[]
  readonly event: EventOf<Data> | undefined
  readonly children: (data: Data) => ComponentChildren
}

/** The heading of a view, and its data or its failure. Data is never shown once it may be out of date. */
export function View<Data>({ title, parent, tabs, event, children }: ViewProps<Data>): VNode {
  useEffect(() => {
    document.title = `${title} · fenbu ${t.console}`
  })
  return (
    <>
      <header>
        {parent && <a href={urlOf(parent)}>{t.pages[parent]}</a>}
        <h1>{names(title)}</h1>
        {event?.type === 'data' && <span class="live">{t.updated(clock(event.atMs))}</span>}
      </header>
      {tabs && (
        <nav class="tabs" aria-label={title}>
          {tabs.map((view) => (
            <a
              key={view}
              href={urlOf(view, view === 'znode' ? '/' : view)}
              aria-current={view === currentPlace().view && 'page'}
            >
              {t.tabs[view]}
            </a>
          ))}
        </nav>
      )}
      {event === undefined && <p class="empty">{t.loading}</p>}
      {event?.type === 'failed' && <FailureNotice failure={event.failure} />}
      {event?.type === 'data' && children(event.data)}
    </>
  )
}

interface CardProps {
  readonly title: string
  readonly tools?: ComponentChildren
  readonly children: ComponentChildren
}

export function Card({ title, tools, children }: CardProps): VNode {
  return (
    <section class="card" aria-label={title}>
      <div class="card-head">
        <h2>{title}</h2>
        {tools}
      </div>
      {children}
    </section>
  )
}

/** Labelled values: `tiles` in a row with large figures, `facts` one below the other. */
export function Facts(props: {
  readonly as?: 'tiles'
  readonly of: readonly (readonly [string, ComponentChildren])[]
}): VNode {
  return (
    <dl class={props.as ?? 'facts'}>
      {props.of.map(
        ([label, value]) =>
          value != null && (
            <div key={label}>
              <dt>{label}</dt>
              <dd>{value}</dd>
            </div>
          ),
      )}
    </dl>
  )
}

/** A heading, the cell of a row, and the class of both: a `number` is aligned right, and `text` wraps. */
export type Column<Row> = readonly [ComponentChildren, (row: Row) => ComponentChildren, ('number' | 'text')?]

interface TableProps<Row> {
  readonly columns: readonly Column<Row>[]
  /** Keeps the focus on a row when a poll moves it. */
  readonly keyOf: (row: Row) => string
  readonly empty?: ComponentChildren
  /** Content that is too long for a column. It gets the whole width, below its row. */
  readonly below?: (row: Row) => ComponentChildren
  /** On a phone, puts the cells of a row below each other, so that none is off the screen. */
  readonly isStacked?: boolean
}

export function Table<Row>({
  rows,
  columns,
  keyOf,
  empty,
  below,
  isStacked,
}: TableProps<Row> & { readonly rows: readonly Row[] }): VNode {
  if (rows.length === 0) return <div class="empty">{empty}</div>
  return (
    <div class="scroll">
      <table class={isStacked ? 'stacked' : undefined}>
        <thead>
          <tr>
            {columns.map(([heading, , kind], at) => (
              <th key={at} class={kind}>
                {heading}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <Fragment key={keyOf(row)}>
              <tr>
                {columns.map(([heading, cell, kind], at) => (
                  <td key={at} class={kind} data-heading={isStacked && heading}>
                    {cell(row)}
                  </td>
                ))}
              </tr>
              {below && (
                <tr class="below">
                  <td class="text" colSpan={columns.length}>
                    {below(row)}
                  </td>
                </tr>
              )}
            </Fragment>
          ))}
        </tbody>
      </table>
    </div>
  )
}

interface PagerProps<Row> {
  readonly page: Page<Row>
  readonly prefix?: ListPrefix
}

/** One page of a list, with its search text and page number in the URL. */
export function List<Row>(props: TableProps<Row> & Omit<CardProps, 'children'> & PagerProps<Row>): VNode {
  const { page, prefix = '' } = props
  return (
    <Card title={props.title} tools={[props.tools, <Search key="search" prefix={prefix} />]}>
      <Table {...props} rows={page.items} empty={listQuery(prefix).search ? t.list.noMatch : props.empty} />
      <Pager page={page} prefix={prefix} />
    </Card>
  )
}

export function Search({ prefix = '' }: { readonly prefix?: ListPrefix }): VNode {
  const search = (text: string): void =>
    navigate(
      urlWith({ [`${prefix}search`]: text || undefined, [`${prefix}page`]: undefined }),
      'replaceState',
    )
  return (
    <label class="search">
      <input
        type="search"
        name={`${prefix}search`}
        maxLength={200}
        aria-label={t.list.search}
        placeholder={t.list.search}
        value={listQuery(prefix).search ?? ''}
        onInput={(event) => search(event.currentTarget.value)}
      />
      {prefix === '' && (
        <span class="key" aria-hidden="true">
          /
        </span>
      )}
    </label>
  )
}

export function Pager({ page: { page, pages, total }, prefix = '' }: PagerProps<unknown>): VNode | null {
  // A disabled button would lose the focus.
  const button = (label: string, to: number): VNode => (
    <button
      type="button"
      aria-disabled={to < 1 || to > pages}
      onClick={() => to >= 1 && to <= pages && navigate(urlWith({ [`${prefix}page`]: to }))}
    >
      {label}
    </button>
  )
  return pages <= 1 ? null : (
    <div class="pager">
      <span>{t.list.position(number(page), number(pages), number(total))}</span>
      {button(t.list.previous, page - 1)}
      {button(t.list.next, page + 1)}
    </div>
  )
}
