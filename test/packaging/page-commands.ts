import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { expect, onTestFinished } from 'vitest'
import { codeBlocks, withoutComments } from '../docs/markdown.ts'
import { env } from './empty-project.ts'

/** The pages' placeholder for the clone of the repository. */
const CLONE = '/path/to/fenbu'

/** The command lines in the `sh` blocks of some pages, run in a shell exactly as they are written. */
export class PageCommands {
  #lines: string[]
  #started = new Set<string>()
  #shortened = new Map<string, string>()
  #clone: string
  #env: NodeJS.ProcessEnv

  constructor(pages: string[], clone: string, variables: NodeJS.ProcessEnv) {
    const blocks = pages.flatMap((page) => codeBlocks(page)).filter(({ language }) => language === 'sh')
    this.#lines = [...new Set(blocks.flatMap(({ code }) => withoutComments(code).split('\n')))]
    this.#clone = clone
    this.#env = { ...env, ...variables }
  }

  /** The lines that no test has started. */
  get notRun(): string[] {
    return this.#lines.filter((line) => !this.#started.has(line))
  }

  /** Runs only `rest` for this line, because its beginning has already run. */
  shorten(line: string, rest: string): void {
    this.#shortened.set(line, rest)
  }

  /** Runs the one line that matches, expects it to succeed, and returns its standard output. */
  async run(pattern: RegExp, cwd: string, variables: NodeJS.ProcessEnv = {}): Promise<string> {
    const command = this.start(pattern, cwd, variables)
    expect(await command.ended, command.transcript()).toBe(0)
    return command.stdout()
  }

  /** Starts the one line that matches, as the foreground job of a terminal. It is killed when the test ends. */
  start(pattern: RegExp, cwd: string, variables: NodeJS.ProcessEnv = {}) {
    const lines = this.#lines.filter((line) => pattern.test(line))
    expect(lines, `the commands that match ${pattern}`).toHaveLength(1)
    const line = lines[0]!
    this.#started.add(line)
    const command = (this.#shortened.get(line) ?? line).replaceAll(CLONE, this.#clone)
    // Like an interactive shell, this one outlives Ctrl-C and reports the exit code of its job.
    const child = spawn('sh', ['-c', `trap : INT; ${command}`], {
      cwd,
      env: { ...this.#env, ...variables },
      stdio: ['ignore', 'pipe', 'pipe'],
      detached: true,
    })
    const output = { stdout: '', stderr: '' }
    for (const name of ['stdout', 'stderr'])
      child[name].setEncoding('utf8').on('data', (text) => {
        output[name] += text
      })
    const transcript = () => `$ ${line}\n${output.stdout}${output.stderr}`
    let closed = false
    const ended = once(child, 'close').then(([code]) => {
      closed = true
      return code as number | null
    })
    const signal = (name: NodeJS.Signals) => {
      if (!closed) process.kill(-child.pid!, name)
      return ended
    }
    onTestFinished(async () => void (await signal('SIGKILL')))
    return {
      ended,
      signal,
      transcript,
      stdout: () => output.stdout,
      stderr: () => output.stderr,
      /** Waits until the standard output matches. */
      async printed(expected: RegExp): Promise<RegExpExecArray> {
        while (!closed && !expected.test(output.stdout))
          await Promise.race([once(child.stdout, 'data'), ended])
        expect(output.stdout, transcript()).toMatch(expected)
        return expected.exec(output.stdout)!
      },
    }
  }
}
