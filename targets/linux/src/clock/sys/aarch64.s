// The clock code of arm64, with the layout and the arithmetic of the x86-64 code in `sys.rs`. It
// uses no stack, and only registers that a caller saves. The true time comes from a system call.

    .pushsection .text.tribunal_clock, "ax", %progbits
    .balign 64
tribunal_clock_begin:
    .quad 0                             // which settings are in use
tribunal_clock_settings:
    .zero 256

tribunal_clock_gettime:                 // w0: the clock, x1: the timespec
    mov     w9, w0
    ldr     w5, 9f
    mov     x8, #113                    // clock_gettime
    svc     #0
    mov     x5, xzr                     // a later call of the program must not look like ours
    cbnz    x0, 2f
    cmp     w9, #11
    b.hi    2f                          // CPU-time clocks are not skewed
    adr     x11, tribunal_clock_begin
    ldr     x12, [x11], #8
    and     x12, x12, #1
    add     x11, x11, x12, lsl #7
    mov     w12, #0x2d2                 // 1, 4, 6, 7, 9: monotonic, raw, coarse, boot time
    lsr     w12, w12, w9
    tbnz    w12, #0, 8f
    mov     w12, #0x921                 // 0, 5, 8, 11: wall, coarse, alarm, atomic time
    lsr     w12, w12, w9
    tbz     w12, #0, 2f
    add     x11, x11, #64
8:  ldr     w15, 10f
    ldp     x2, x3, [x1]
    madd    x9, x2, x15, x3             // x9: the true time
    ldp     x2, x3, [x11]               // when it was set, and how far ahead
    ldp     x4, x5, [x11, #16]          // the rate, and the period of the strobe
    ldp     x6, x7, [x11, #32]          // the height of the strobe, and the floor
    sub     x10, x9, x2
    add     x9, x9, x3
    mul     x2, x10, x4
    smulh   x3, x10, x4
    extr    x2, x3, x2, #32
    add     x9, x9, x2
    cbz     x5, 4f
    udiv    x2, x10, x5
    msub    x10, x2, x5, x10
    subs    x10, x10, x5, lsr #1        // x10: the time since the middle of the period
    b.lo    5f
    ldr     x2, [x11, #48]              // a monotonic clock stands still instead of going back
    cbz     x2, 4f
    mul     x2, x10, x4
    smulh   x3, x10, x4
    extr    x2, x3, x2, #32
    add     x10, x10, x2
    subs    x6, x6, x10
    b.le    4f
5:  add     x9, x9, x6
4:  cmp     x9, x7
    csel    x9, x7, x9, lt
    udiv    x2, x9, x15
    msub    x3, x2, x15, x9
    stp     x2, x3, [x1]
2:  ret

tribunal_clock_timeofday:               // x0: the timeval, x1: the time zone
    mov     x13, x0
    cbz     x1, 5f
    mov     x0, xzr
    ldr     w5, 9f
    mov     x8, #169                    // gettimeofday, only for the zone
    svc     #0
    mov     x5, xzr
5:  cbz     x13, 6f
    mov     x14, x30
    mov     x0, xzr
    mov     x1, x13
    bl      tribunal_clock_gettime
    mov     x30, x14
    ldr     x2, [x13, #8]
    mov     x3, #1000
    udiv    x2, x2, x3
    str     x2, [x13, #8]
6:  mov     x0, xzr
    ret

9:  .word   {ours}
10: .word   1000000000
tribunal_clock_end:
    .popsection
