import { createInterface } from 'node:readline'
import { Writable } from 'node:stream'
import { decodeText } from '../../../platform/config/shared.ts'
import { cliError } from '../errors.ts'
import { printMessage, printPrompt } from '../output/output.ts'
import { readStandardInput } from './data-argument.ts'

/** Asks twice for a new password on a terminal, or else reads it from standard input. It is never an argument, which all local users can see. */
export async function readNewPassword(): Promise<string> {
  const password = process.stdin.isTTY ? await prompted() : await piped()
  if (password === '') throw invalid('the password is empty')
  if (/[\p{Cc}\ufffd]/u.test(password))
    throw invalid('the password must be one line of UTF-8 without control characters')
  return password
}

async function piped(): Promise<string> {
  const bytes = await readStandardInput()
  try {
    return decodeText(bytes).replace(/\r?\n$/, '')
  } catch (error) {
    throw invalid(`the password on standard input cannot be read: ${(error as Error).message}`)
  }
}

async function prompted(): Promise<string> {
  const hidden = new Writable({ write: (_chunk, _encoding, done) => done() })
  const terminal = createInterface({ input: process.stdin, output: hidden, terminal: true, historySize: 0 })
  const lines = terminal[Symbol.asyncIterator]()
  const ask = async (prompt: string): Promise<string> => {
    printPrompt(prompt)
    const line = await lines.next()
    printMessage('')
    if (line.done) throw invalid('no password was entered')
    return line.value
  }
  try {
    const password = await ask('Password: ')
    if (password !== (await ask('Repeat it: '))) throw invalid('the two passwords differ')
    return password
  } finally {
    terminal.close()
  }
}

function invalid(reason: string): Error {
  return cliError('CLI_ARGUMENT_INVALID', `${reason}; nothing was changed`)
}
