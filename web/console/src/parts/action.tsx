import type { ComponentChildren, VNode } from 'preact'
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { ActionEvent, ActionName, Actions, Failure } from '../../../../src/tools/console/api.ts'
import { commandOf, runAction } from '../client.ts'
import { state, update } from '../state.ts'
import { number } from '../words/format.ts'
import { t } from '../words/language.ts'
import { FailureNotice, Notice, prose } from './text.tsx'

interface ActionProps<Name extends ActionName> {
  readonly name: Name
  /** With a field `dryRun`, the action can run only after a dry run of the same request. */
  readonly request: Actions[Name]['request']
  readonly label: string
  /** The fields of the request. */
  readonly children?: ComponentChildren
  readonly result: (result: Actions[Name]['result']) => ComponentChildren
  /** The request that does no more than a dry run has shown; undefined if there is nothing to do. Default: `request`. */
  readonly limitedTo?: (dryRun: Actions[Name]['result']) => Actions[Name]['request'] | undefined
  /** Called when a run that was not dry has ended, with whatever outcome. */
  readonly onEnd?: () => void
}

/**
 * A form that shows the equivalent command of an action, runs the action, and shows its progress and result. Its buttons then stay
 * disabled until the user changes the request or starts over, so that a further click neither repeats it nor replaces its result.
 */
export function Action<Name extends ActionName>(props: ActionProps<Name>): VNode {
  const { name, request, label, children, result, limitedTo = () => request, onEnd } = props
  const body = JSON.stringify(request)
  const [run, setRun] = useState<{
    body: string
    sent: object
    isDry: boolean
    event: ActionEvent<Name> | { type: 'stopped' }
  }>()
  const running = useRef<AbortController | undefined>(undefined)
  useEffect(() => () => running.current?.abort(), [])

  const event = run?.event
  const hasDryRun = 'dryRun' in request
  const isRunning = event?.type === 'started' || event?.type === 'progress'
  const hasRun = run?.body === body && !run.isDry
  const canStart = state.session?.canWrite === true && !isRunning && !hasRun
  const checked =
    run?.body === body && run.isDry && event?.type === 'done' ? limitedTo(event.result) : undefined
  const canRun = canStart && (!hasDryRun || checked !== undefined)

  async function start(isDry: boolean): Promise<void> {
    // A second click can come before the buttons are rendered as disabled.
    if (running.current) return
    const sent = isDry ? { ...request, dryRun: true } : (checked ?? request)
    running.current = new AbortController()
    const { signal } = running.current
    setRun({ body, sent, isDry, event: { type: 'started', command: '' } })
    for await (const event of runAction(name, sent, signal))
      setRun({
        body,
        sent,
        isDry,
        event: signal.aborted && event.type === 'failed' ? { type: 'stopped' } : event,
      })
    running.current = undefined
    if (!isDry) onEnd?.()
  }

  function submit(submitted: Event): void {
    submitted.preventDefault()
    if (canStart) void start(hasDryRun)
  }

  return (
    <div class="action">
      <form onSubmit={submit}>
        {children}
        <Command name={name} body={JSON.stringify(hasRun ? run.sent : (checked ?? request))} />
        {state.session?.canWrite === false && <Notice tone="neutral">{prose(t.action.needsWrite)}</Notice>}
        <div class="buttons">
          <button type="submit" class={canRun && hasDryRun ? '' : 'primary'} aria-disabled={!canStart}>
            {hasDryRun ? t.action.dryRun : label}
          </button>
          {hasDryRun && (
            <button
              type="button"
              class="danger"
              aria-disabled={!canRun}
              onClick={() => canRun && start(false)}
            >
              {label}
            </button>
          )}
          {isRunning && (name === 'replay' || name === 'call') && (
            <button type="button" onClick={() => running.current?.abort()}>
              {t.action.stop}
            </button>
          )}
          {hasRun && !isRunning && (
            <button type="button" class="reset" onClick={() => setRun(undefined)}>
              {t.action.reset}
            </button>
          )}
          {event?.type === 'started' && <progress aria-label={t.action.progress} />}
          {event?.type === 'progress' && (
            <progress aria-label={t.action.progress} value={event.read} max={event.total} />
          )}
          {event?.type === 'progress' && `${number(event.read)} / ${number(event.total)}`}
        </div>
      </form>
      {event?.type === 'stopped' && <Notice tone="warning">{t.action.stopped}</Notice>}
      {event?.type === 'failed' && <FailureNotice failure={event.failure} />}
      {event?.type === 'done' && (run?.body === body || !run?.isDry) && result(event.result)}
    </div>
  )
}

function Command({ name, body }: { readonly name: ActionName; readonly body: string }): VNode {
  const [command, setCommand] = useState<string | Failure>('')
  useEffect(() => {
    const asking = new AbortController()
    void commandOf(name, body, asking.signal).then((next) => asking.signal.aborted || setCommand(next))
    return () => asking.abort()
  }, [name, body])
  return <CommandLine caption={t.action.command} command={command} />
}

/** A command with a button that copies it, or the reason why there is none. */
export function CommandLine({
  caption,
  command,
}: {
  readonly caption: string
  readonly command: string | Failure
}): VNode {
  const [copied, setCopied] = useState<string>()
  const copy = (text: string): Promise<void> =>
    navigator.clipboard.writeText(text).then(() => setCopied(text))
  return (
    <figure class="command">
      <figcaption>{caption}</figcaption>
      {typeof command === 'string' ? <pre>{command}</pre> : <pre class="warning">{command.message}</pre>}
      {typeof command === 'string' && (
        <button type="button" onClick={() => copy(command)}>
          {copied === command ? t.action.copied : t.action.copy}
        </button>
      )}
    </figure>
  )
}

/** A button that opens `content` in a modal dialog. */
export function dialogButton(title: string, content: VNode): VNode {
  const open = (): void =>
    update({
      dialog: (
        <Dialog key={{}} title={title}>
          {content}
        </Dialog>
      ),
    })
  return (
    <button type="button" aria-haspopup="dialog" onClick={open}>
      {title}…
    </button>
  )
}

function Dialog({
  title,
  children,
}: {
  readonly title: string
  readonly children: ComponentChildren
}): VNode {
  const dialog = useRef<HTMLDialogElement>(null)
  useLayoutEffect(() => dialog.current?.showModal(), [])
  // The event `close` comes later, when a dialog with a new key may have replaced this one.
  const discard = (): void => void (dialog.current?.isConnected && update({ dialog: undefined }))
  return (
    <dialog ref={dialog} aria-label={title} onClose={discard}>
      <div class="card-head">
        <h2>{title}</h2>
        <button type="button" onClick={() => dialog.current?.close()}>
          {t.action.close}
        </button>
      </div>
      {children}
    </dialog>
  )
}

export function Field({ label, children }: { readonly label: string; readonly children: VNode }): VNode {
  return (
    // biome-ignore lint/a11y/noLabelWithoutControl: the control is the child
    <label class="field">
      <span>{label}</span>
      {children}
    </label>
  )
}
