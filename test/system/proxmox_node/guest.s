# A boot sector that counts. It writes each number to sector 1, and then to a sector in the second chunk of its disk.
# So at any moment the first number equals the second, or is higher by one. It halts after an error or a stale read.
        .code16
        xor %ax, %ax
        mov %ax, %ds
        mov $0x42, %ah
        call second
next:   incl 0x8000
        mov 0x8000, %edi
        mov $0x4300, %ax
        movl $1, sector
        call disk
        mov $0x4300, %ax
        call second
        mov $0x42, %ah
        call second
        cmp 0x8000, %edi
        je next
stop:   hlt
        jmp stop

second: movl $(65 << 11), sector
disk:   mov $packet, %si
        mov $0x80, %dl
        int $0x13
        jc stop
        ret

packet: .word 16, 1, 0x8000, 0
sector: .quad 0
        .org 510
        .word 0xaa55
