import { Column, Entity, Index, PrimaryColumn } from 'typeorm'

@Entity('orders')
export class Order {
  @PrimaryColumn('uuid') id!: string
  @Index() @Column() customer!: string
  @Column() item!: string
  @Column() quantity!: number
  @Column('text', { default: 'unpaid' }) status!: 'unpaid' | 'paid' | 'released'
  @Column('text', { nullable: true }) paymentId!: string | null
}
