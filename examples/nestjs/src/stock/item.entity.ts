import { Column, Entity, PrimaryColumn } from 'typeorm'

@Entity('items')
export class Item {
  @PrimaryColumn() name!: string
  @Column() pieces!: number
}
