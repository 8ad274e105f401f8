import type { ComponentChildren, VNode } from 'preact'
import type { LockEntry, LockRow, Znode } from '../../../../src/tools/console/api.ts'
import { useView } from '../client.ts'
import { Card, Facts, List, Pager, Search, View } from '../parts/layout.tsx'
import { ago, aside, badge, NONE, names, ValueText } from '../parts/text.tsx'
import { listQuery, parameter, urlOf } from '../route.ts'
import { bytes, dateTime, number } from '../words/format.ts'
import { t } from '../words/language.ts'

const TABS = ['locks', 'znode'] as const

export function LocksView(): VNode {
  const words = t.locks
  const ofHolder =
    (cell: (holder: LockEntry) => ComponentChildren) =>
    ({ holders: [holder] }: LockRow) =>
      holder ? cell(holder) : NONE
  return (
    <View title={t.pages.locks} tabs={TABS} event={useView('locks', listQuery())}>
      {(page) => (
        <List
          title={t.list.total(number(page.total))}
          page={page}
          keyOf={({ kind, name, holders: [holder] }) =>
            `${kind} ${name} ${holder?.mode === 'exclusive' ? '' : holder?.id}`
          }
          empty={words.none}
          columns={[
            [words.name, ({ name }) => <strong>{names(name)}</strong>, 'text'],
            [words.kind, ({ kind }) => words.kinds[kind] ?? kind],
            [words.holder, ofHolder(whoOf)],
            [words.token, ofHolder(({ token }) => (token ? <code>{token}</code> : NONE)), 'number'],
            [words.requested, ofHolder(({ sinceMs }) => ago(sinceMs))],
            [words.waiters, waitersOf, 'text'],
          ]}
        />
      )}
    </View>
  )
}

function whoOf({ id, process, session, mode }: LockEntry): VNode {
  const details = [t.locks.modes[mode], process && session].filter(Boolean).join(' · ')
  return (
    <>
      {names(process ?? session ?? id)} {aside(details)}
    </>
  )
}

function waitersOf({ waiters, waiterCount }: LockRow): VNode {
  return waiterCount === 0 ? (
    NONE
  ) : (
    <details>
      <summary class="warning">{t.locks.waiting(number(waiterCount))}</summary>
      <ol>
        {waiters.map((waiter) => (
          <li key={waiter.id}>
            {whoOf(waiter)} {ago(waiter.sinceMs)}
          </li>
        ))}
      </ol>
      {waiters.length < waiterCount && <p class="quiet">{t.deadLetters.firstOnly(waiters.length)}</p>}
    </details>
  )
}

export function ZnodeView({ subject: path }: { readonly subject: string }): VNode {
  return (
    <View title={t.pages.locks} tabs={TABS} event={useView('znode', { ...listQuery(), path })}>
      {(znode) => (
        <div class="columns">
          <Card title={t.znodes.tree} tools={<Search />}>
            <div class="tree scroll">{branch(znode, 0)}</div>
            <Pager page={znode.children} />
          </Card>
          <Card title={t.znodes.contents}>
            <div class="body">
              <p>
                <code>{znode.path}</code>
              </p>
              <ValueText value={znode.data} />
            </div>
            <Facts
              of={Object.entries(znode.stat).map(([field, value]) => [
                field.replace(/Ms$/, ''),
                /^[cm]time/.test(field) && typeof value === 'number' && value > 0 ? dateTime(value) : value,
              ])}
            />
          </Card>
        </div>
      )}
    </View>
  )
}

/** The ancestor of a znode at a depth, with everything below it that leads to the znode and its children. */
function branch(znode: Znode, depth: number): VNode {
  const segments = znode.path.split('/').filter(Boolean)
  const isSelected = depth === segments.length
  const { items } = znode.children
  return (
    <ul>
      <li>
        <a
          class="open"
          href={urlOf('znode', `/${segments.slice(0, depth).join('/')}`)}
          aria-current={isSelected}
        >
          {names(segments[depth - 1] ?? '/')}
        </a>
        {isSelected ? (
          <ul>
            {items.map(({ children = 0, bytes: size = 0, ...child }) => (
              <li key={child.name}>
                <a class={children > 0 ? 'closed' : ''} href={urlOf('znode', child.path)}>
                  {names(child.name)}
                  {child.isEphemeral && badge('neutral', t.znodes.ephemeral)}
                  {aside(
                    [children > 0 && t.znodes.children(number(children)), size > 0 && bytes(size)]
                      .filter(Boolean)
                      .join(' · '),
                  )}
                </a>
              </li>
            ))}
            {items.length === 0 && (
              <li class="detail">{parameter('search') ? t.list.noMatch : t.znodes.noChildren}</li>
            )}
          </ul>
        ) : (
          branch(znode, depth + 1)
        )}
      </li>
    </ul>
  )
}
