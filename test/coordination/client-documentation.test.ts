import { type ChildProcessByStdio, spawn } from 'node:child_process'
import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import type { Readable, Writable } from 'node:stream'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { expect, it, onTestFinished } from 'vitest'
import { OPERATION_METHODS } from '../../src/coordination/internal.ts'

const REPOSITORY = fileURLToPath(new URL('../..', import.meta.url))
const COMPILER = join(dirname(createRequire(import.meta.url).resolve('typescript/package.json')), 'bin/tsc')

// The methods are derived from the operation table by types, and must still show their documentation.
it('an editor shows what each method of the client does, from the declarations of the package', async () => {
  const lines = OPERATION_METHODS.map((name) => `client.${name}`)
  const program = [
    "import { connect } from 'fenbu/coordination'",
    "const client = connect('fenbu://h')",
    ...lines,
  ]
  const { editor, uri } = await openProgram(program.join('\n'))
  const shown = new Map<string, string>()
  for (const [index, name] of OPERATION_METHODS.entries()) {
    const position = { line: index + 2, character: 'client.'.length }
    const { contents } = await editor.ask('textDocument/hover', { textDocument: { uri }, position })
    shown.set(name, contents.value)
  }
  for (const [name, text] of shown) expect(text, name).toMatch(/^```typescript\n\(method\)[^`]+```\n\S/)
  expect(shown.get('get')).toContain('sets no watch')
  expect(shown.get('create')).toContain('`COORDINATION_NODE_EXISTS`')
})

interface Hover {
  readonly contents: { readonly value: string }
}

async function openProgram(text: string): Promise<{ editor: Editor; uri: string }> {
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-editor-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  const compilerOptions = { strict: true, module: 'nodenext', target: 'es2022', lib: ['es2022'], types: [] }
  await writeFile(join(folder, 'tsconfig.json'), JSON.stringify({ compilerOptions }))
  await writeFile(join(folder, 'package.json'), '{"type":"module"}')
  await mkdir(join(folder, 'node_modules'))
  await symlink(REPOSITORY, join(folder, 'node_modules/fenbu'))
  const path = join(folder, 'program.ts')
  await writeFile(path, text)
  const editor = new Editor()
  onTestFinished(() => editor.close())
  const uri = pathToFileURL(path).href
  const capabilities = { textDocument: { hover: { contentFormat: ['markdown'] } } }
  await editor.ask('initialize', { processId: null, rootUri: pathToFileURL(folder).href, capabilities })
  editor.tell('initialized', {})
  editor.tell('textDocument/didOpen', { textDocument: { uri, languageId: 'typescript', version: 1, text } })
  return { editor, uri }
}

/** The compiler's language server, asked as editors ask it. */
class Editor {
  readonly #server: ChildProcessByStdio<Writable, Readable, null>
  readonly #waiting = new Map<number, (result: Hover) => void>()
  #received = Buffer.alloc(0)
  #nextId = 1

  constructor() {
    this.#server = spawn(process.execPath, [COMPILER, '--lsp', '--stdio'], {
      stdio: ['pipe', 'pipe', 'inherit'],
    })
    this.#server.stdout.on('data', (chunk: Buffer) => this.#receive(chunk))
  }

  ask(method: string, params: object): Promise<Hover> {
    const id = this.#nextId++
    return new Promise((resolve) => {
      this.#waiting.set(id, resolve)
      this.#send({ id, method, params })
    })
  }

  tell(method: string, params: object): void {
    this.#send({ method, params })
  }

  close(): Promise<void> {
    return new Promise((resolve) => {
      this.#server.once('exit', () => resolve())
      this.#server.stdin.end()
      this.#server.kill()
    })
  }

  #send(message: object): void {
    const body = Buffer.from(JSON.stringify({ jsonrpc: '2.0', ...message }))
    this.#server.stdin.write(`Content-Length: ${body.length}\r\n\r\n`)
    this.#server.stdin.write(body)
  }

  #receive(chunk: Buffer): void {
    this.#received = Buffer.concat([this.#received, chunk])
    for (;;) {
      const headerEnd = this.#received.indexOf('\r\n\r\n')
      if (headerEnd < 0) return
      const length = Number(/Content-Length: (\d+)/.exec(this.#received.toString('latin1', 0, headerEnd))![1])
      const end = headerEnd + 4 + length
      if (this.#received.length < end) return
      this.#message(JSON.parse(this.#received.toString('utf8', headerEnd + 4, end)))
      this.#received = this.#received.subarray(end)
    }
  }

  #message({ id, method, result }: { id?: number; method?: string; result?: Hover }): void {
    if (id === undefined) return
    if (method !== undefined) this.#send({ id, result: null })
    else this.#waiting.get(id)?.(result!)
  }
}
