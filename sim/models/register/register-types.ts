import type { ModelTypes } from '../../simulator/index.ts'
import type { RegisterDisk } from './register-disk.ts'

export interface Register extends ModelTypes {
  message: { readonly type: 'copy' | 'copied'; readonly version: number }
  unit: number
  disk: RegisterDisk
  operation: 'read' | 'write'
  settings: { readonly bug: RegisterBug }
}

export type RegisterBug = 'none' | 'answers early' | 'claims early' | 'takes any order'
