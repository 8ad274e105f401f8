import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { ServiceDetail } from '../../../../src/tools/console/api.ts'
import { pageOf } from '../../../../src/tools/inspect/paging.ts'
import { useView } from '../client.ts'
import { Action, dialogButton, Field } from '../parts/action.tsx'
import { Card, List, View } from '../parts/layout.tsx'
import {
  ago,
  aside,
  badge,
  count,
  detail,
  FailureNotice,
  link,
  Notice,
  names,
  prose,
  ValueText,
} from '../parts/text.tsx'
import { listQuery } from '../route.ts'
import { number } from '../words/format.ts'
import { t } from '../words/language.ts'
import { CallsCard } from './calls.tsx'

type Interface = ServiceDetail['interfaces'][number]
type Method = Interface['methods'][number] & Pick<Interface, 'version' | 'group'>

const HEALTH_TONES = {
  up: 'ok',
  draining: 'warning',
  unreachable: 'critical',
  registered: 'neutral',
} as const

export function ServicesView(): VNode {
  const words = t.services
  return (
    <View title={t.pages.services} event={useView('services', listQuery())}>
      {(page) => (
        <List
          title={t.list.total(number(page.total))}
          page={page}
          keyOf={({ name }) => name}
          empty={words.none}
          columns={[
            [words.service, ({ name }) => link('service', name), 'text'],
            [
              words.health,
              ({ up }) =>
                badge(
                  up > 0 ? 'neutral' : 'critical',
                  up > 0 ? words.states.registered : t.problems['no-provider'],
                ),
            ],
            [words.versions, ({ versions }) => names(...versions), 'text'],
            [words.instances, ({ up }) => count(up), 'number'],
            [words.states.draining, ({ draining }) => count(draining, 'warning'), 'number'],
          ]}
        />
      )}
    </View>
  )
}

export function ServiceView({ subject: name }: { readonly subject: string }): VNode {
  const words = t.services
  return (
    <View title={name} parent="services" event={useView('service', { ...listQuery(), name })}>
      {({ instances, interfaces, calls, rules }) => (
        <>
          <CallsCard calls={calls} />
          <List
            title={words.instances}
            page={instances}
            keyOf={({ id }) => id}
            empty={t.causes.noInstance}
            columns={[
              [words.address, ({ address, id }) => [names(address), detail(id)], 'text'],
              [
                words.health,
                ({ health, problem }) => [badge(HEALTH_TONES[health], words.states[health]), detail(problem)],
                'text',
              ],
              [words.version, ({ version }) => names(version)],
              [words.group, ({ group }) => names(group)],
              [words.zone, ({ zone }) => names(zone)],
              [words.weight, ({ weight }) => count(weight), 'number'],
              [words.registered, ({ registeredMs }) => ago(registeredMs)],
              [
                words.metadata,
                ({ metadata }) => aside(names(...Object.entries(metadata).map((pair) => pair.join('=')))),
                'text',
              ],
            ]}
          />
          <List
            title={words.methods}
            tools={
              interfaces.length === 0 &&
              dialogButton(words.callByName, <Call service={name} firstGroup={instances.items[0]?.group} />)
            }
            prefix="methods-"
            page={pageOf(
              interfaces.flatMap(({ methods, ...of }) =>
                methods.map((method): Method => ({ ...method, ...of })),
              ),
              listQuery('methods-'),
              (method) => [signatureOf(method), method.version, method.group].join(' '),
            )}
            keyOf={({ name, version, group }) => JSON.stringify([name, version, group])}
            empty={words.noMethods}
            columns={[
              [words.method, (method) => <code>{signatureOf(method)}</code>, 'text'],
              [
                words.traits,
                ({ kind, idempotent }) =>
                  names(kind === 'stream' ? words.stream : '', idempotent ? words.idempotent : ''),
              ],
              [words.errors, ({ errors = [] }) => names(...errors), 'text'],
              [words.version, ({ version }) => names(version)],
              [words.group, ({ group }) => names(group)],
              [
                t.action.column,
                (method) => dialogButton(words.call, <Call service={name} method={method} />),
                'number',
              ],
            ]}
          />
          <Card
            title={words.rules}
            tools={
              'version' in rules &&
              rules.version > 0 && (
                <span class="quiet">
                  {words.version} {rules.version}
                </span>
              )
            }
          >
            {'failure' in rules ? (
              <div class="body">
                {rules.failure.code === 'INSPECT_NOT_CONFIGURED' ? (
                  <p class="quiet">{prose(words.noRuleStore)}</p>
                ) : (
                  <FailureNotice failure={rules.failure} />
                )}
              </div>
            ) : rules.items.length === 0 ? (
              <p class="empty">{words.noRules}</p>
            ) : (
              <div class="body">
                {rules.items.map((rule, at) => (
                  <ValueText key={at} value={rule} />
                ))}
              </div>
            )}
          </Card>
        </>
      )}
    </View>
  )
}

function signatureOf({ name, input, output }: Method): string {
  return `${name}(${input?.join(', ') ?? '…'})${output ? `: ${output}` : ''}`
}

interface CallProps {
  readonly service: string
  readonly method?: Method
  readonly firstGroup?: string | undefined
}

/** Without `method`, the user names it, with its group and version: Dubbo providers do not describe their methods. */
function Call({ service, method, firstGroup = '' }: CallProps): VNode {
  const [target, setTarget] = useState(method ?? { name: '', version: '', group: firstGroup })
  const [args, setArgs] = useState('[]')
  const { name, version, group } = target
  const field = (key: 'name' | 'group' | 'version', label: string): VNode => (
    <Field label={label}>
      <input
        required={key === 'name'}
        autofocus={key === 'name'}
        value={target[key]}
        onInput={(event) => setTarget({ ...target, [key]: event.currentTarget.value })}
      />
    </Field>
  )
  return (
    <Action
      name="call"
      label={t.services.call}
      request={{ service, method: name, args, ...(version && { version }), ...(group && { group }) }}
      result={({ value, stream, durationMs }) => (
        <>
          <Notice tone="ok">{t.services.returned(number(durationMs))}</Notice>
          <ValueText value={value} />
          {stream === 'cut' && <Notice tone="warning">{t.services.streamCut}</Notice>}
        </>
      )}
    >
      {method ? (
        <code>{`${service}.${signatureOf(method)}`}</code>
      ) : (
        <>
          {field('name', t.services.method)}
          <div class="columns">
            {field('group', t.services.group)}
            {field('version', t.services.versionOrAny)}
          </div>
        </>
      )}
      <Field label={t.services.args}>
        <textarea
          rows={4}
          autofocus
          spellcheck={false}
          value={args}
          onInput={(event) => setArgs(event.currentTarget.value)}
        />
      </Field>
    </Action>
  )
}
