import type { ComponentChildren, VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { Failure, Value, ViewName } from '../../../../src/tools/console/api.ts'
import { UNREACHABLE } from '../client.ts'
import { urlOf } from '../route.ts'
import { state } from '../state.ts'
import { visible } from '../visible.ts'
import { bytes, dateTime, duration, number } from '../words/format.ts'
import { t } from '../words/language.ts'

export type Tone = 'ok' | 'warning' | 'critical' | 'neutral'

type Children = { readonly children?: ComponentChildren }

export const NONE: VNode = <span class="quiet">–</span>

/** A text of the dictionary, in which backquotes mark code. Not for the application's text. */
export function prose(text: string): ComponentChildren {
  return text.split('`').map((part, at) => (at % 2 === 0 ? part : <code>{part}</code>))
}

/** Names from the application, isolated so that right-to-left text cannot reorder its neighbours. */
export function names(...list: readonly (string | undefined)[]): ComponentChildren {
  const given = list.flatMap((name) => (name ? visible(name) : []))
  return given.length === 0
    ? NONE
    : given.map((name, at) => [at > 0 && ', ', <bdi key={at}>{breakable(name)}</bdi>])
}

/** Lets a long name wrap after its dots. Unlike a zero-width space, `wbr` is not copied with the text. */
function breakable(name: string): ComponentChildren {
  return name.split(/(?<=\.)/).map((part, at) => [at > 0 && <wbr key={at} />, part])
}

/** The URL of an engine. It wraps between its parts, so that a line does not end inside a port. */
export function engineUrl(url: string): VNode {
  const parts = url.split(/(?<=\/\/|[,@])|(?=:\d|\?)|(?<=\d)(?=\/)/)
  return <code>{parts.map((part, at) => [at > 0 && <wbr key={at} />, part])}</code>
}

/** A count that recedes when it is zero. Null is unknown. */
export function count(value: number | null, tone?: Tone): VNode {
  if (value === null) return NONE
  return <span class={value === 0 ? 'quiet' : tone}>{number(value)}</span>
}

export function ago(atMs: number | undefined): VNode {
  return atMs ? <time title={dateTime(atMs)}>{t.ago(duration(state.dataMs! - atMs))}</time> : NONE
}

export function badge(tone: Tone, text: string): VNode {
  return <span class={`badge ${tone}`}>{text}</span>
}

/** Secondary text on a line of its own. */
export function detail(text: ComponentChildren): ComponentChildren {
  return text && <p class="detail">{text}</p>
}

/** Secondary text within a line. */
export function aside(text: ComponentChildren): ComponentChildren {
  return text && <span class="detail"> {text}</span>
}

export function link(view: ViewName, subject: string): VNode {
  return <a href={urlOf(view, subject)}>{names(subject)}</a>
}

export function Notice({
  tone,
  title,
  children,
}: Children & { readonly tone: Tone; readonly title?: string }): VNode {
  return (
    <div class={`notice ${tone}`} role={tone === 'critical' ? 'alert' : 'status'}>
      {title && <strong>{title}</strong>}
      {children}
    </div>
  )
}

export function FailureNotice({ failure }: { readonly failure: Failure }): VNode {
  const { code, message, source, flag, outcome } = failure
  const known = {
    CONSOLE_TOKEN_INVALID: t.failure.token,
    [UNREACHABLE]: t.failure.unreachable,
    INSPECT_NOT_FOUND: t.failure.notFound,
    COORDINATION_NO_AUTH: t.failure.noAuth,
    INSPECT_NOT_CONFIGURED: source && t.failure.notConfigured(t.sources[source], flag ?? ''),
  }[code]
  const [title, remedy] = known ?? (source ? t.failure.down(t.sources[source], flag ?? '') : t.failure.other)
  return (
    <Notice tone={code.startsWith('INSPECT_NOT_') ? 'neutral' : 'critical'} title={title}>
      {remedy && <p>{prose(remedy)}</p>}
      {outcome && <p>{t.outcomes[outcome]}</p>}
      <p class="detail">
        <code>{code}</code> <bdi>{message}</bdi>
      </p>
    </Notice>
  )
}

/** Data of the application's users, which stays off the screen until the operator asks for it. */
export function PrivateValue({ value }: { readonly value: Value }): VNode {
  const [isShown, setShown] = useState(false)
  return (
    <div class="private">
      <button type="button" aria-expanded={isShown} onClick={() => setShown(!isShown)}>
        {isShown ? t.value.hide : t.value.show}
      </button>
      {isShown ? <ValueText value={value} /> : aside(bytes(value.bytes))}
    </div>
  )
}

export function ValueText({ value }: { readonly value: Value }): VNode {
  const notes = [
    value.isCut && t.value.cut(bytes(value.bytes)),
    value.encoding === 'hex' && t.value.hex,
    value.hasHidden && t.value.hidden,
  ].filter(Boolean)
  return (
    <div class="value">
      <pre>{value.text || <span class="quiet">{t.value.empty}</span>}</pre>
      {notes.length > 0 && <p class="warning">{notes.join(' ')}</p>}
    </div>
  )
}
