import { type ChildProcess, spawn } from 'node:child_process'

const START_TIMEOUT_MS = 180_000

export interface EngineProcess {
  readonly pid: number
  /** Kills it; closing twice is fine. */
  end(): Promise<void>
}

/**
 * Starts a server in the foreground, and waits until its output says that it is ready. It is killed when this process
 * ends.
 */
export async function startEngine(
  program: string,
  args: readonly string[],
  isReady: (output: string) => boolean,
  user?: { readonly uid: number; readonly gid: number },
): Promise<EngineProcess> {
  const asUser = user ? ['--reuid', String(user.uid), '--regid', String(user.gid), '--clear-groups'] : []
  const child = spawn('/usr/bin/setpriv', [...asUser, '--pdeathsig', 'KILL', program, ...args], {
    stdio: ['ignore', 'pipe', 'pipe'],
    cwd: '/',
  })
  let output = ''
  await new Promise<void>((resolve, reject) => {
    const failed = (why: string): void => reject(new Error(`${program} ${why}: ${output.slice(-2_000)}`))
    const timer = setTimeout(() => failed('did not start'), START_TIMEOUT_MS)
    const onOutput = (chunk: Buffer): void => {
      output += chunk.toString()
      if (!isReady(output)) return
      clearTimeout(timer)
      resolve()
    }
    child.stdout.on('data', onOutput)
    child.stderr.on('data', onOutput)
    child.once('exit', () => {
      clearTimeout(timer)
      failed('ended')
    })
  })
  return { pid: child.pid!, end: () => end(child) }
}

async function end(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return
  const exited = new Promise((resolve) => child.once('exit', resolve))
  child.kill('SIGKILL')
  await exited
}
