# Decides inside a program whether its system call needs the tracer; see in_process.rs.
#
# In:  rax and the arguments of the call; r11, its `syscall` instruction, which stops;
#      rcx, another one, which does not.
# It changes only what a system call may change. It uses no stack, since Go's may have no room, and
# it can use fixed addresses instead, since one thread runs at a time.

.pushsection .rodata
.globl tribunal_in_process
tribunal_in_process:
.Lstart:
.set .Lcalls_left, .Lstart + {page}
.set .Lallowed, .Lcalls_left + 8
.set .Lused, .Lcalls_left + 16
.set .Ltype, .Lcalls_left + 24
.set .Lsaved, .Lcalls_left + 32
.set .Lwaiters, .Lcalls_left + 8 * {waiters}

    cmp qword ptr [rip + .Lcalls_left], 0
    jle .Lstop
    cmp rax, 202                            # futex
    je .Lwake
    cmp rax, 63
    ja .Lstop
    bt qword ptr [rip + .Lallowed], rax
    jnc .Lstop
    cmp rax, 44                             # sendto and recvfrom may have an address
    jb .Linspect
    test r8, r8
    jnz .Lstop
.Linspect:
    mov [rip + .Lsaved], rax
    mov [rip + .Lsaved + 8], rcx
    mov [rip + .Lsaved + 16], r11
    mov [rip + .Lsaved + 24], rsi
    mov [rip + .Lsaved + 32], rdx
    mov [rip + .Lsaved + 40], r10
    mov [rip + .Lsaved + 48], r8
    lea r10, [rip + .Ltype]
    lea r8, [r10 + 4]
    mov dword ptr [r10], 0
    mov dword ptr [r8], 4
    mov eax, 72                             # fcntl(F_GETFL)
    mov esi, 3
    syscall
    test eax, 0x800                         # O_NONBLOCK
    jz .Lrestore
    mov eax, 55                             # getsockopt(SOL_SOCKET, SO_TYPE)
    mov esi, 1
    mov edx, 3
    syscall
    test eax, eax
    jz .Lrestore
    cmp qword ptr [rip + .Lsaved], 0        # a read may also be of a pipe
    jne .Lrestore
    mov eax, 72                             # fcntl(F_GETPIPE_SZ)
    mov esi, 1032
    syscall
    test eax, eax
    setg byte ptr [r10]
.Lrestore:
    cmp dword ptr [r10], 1                  # SOCK_STREAM
    mov rax, [rip + .Lsaved]
    mov rcx, [rip + .Lsaved + 8]
    mov r11, [rip + .Lsaved + 16]
    mov rsi, [rip + .Lsaved + 24]
    mov rdx, [rip + .Lsaved + 32]
    mov r10, [rip + .Lsaved + 40]
    mov r8, [rip + .Lsaved + 48]
    jne .Lstop
    bts qword ptr [rip + .Lused], rax
    dec qword ptr [rip + .Lcalls_left]
    jmp rcx

.Lwake:
    cmp esi, 0x81                           # FUTEX_WAKE_PRIVATE
    jne .Lstop
    test dil, 3
    jnz .Lstop
    xor eax, eax
    lea rcx, [rip + .Lwaiters - 8]
.Lnext:
    add rcx, 8
    cmp qword ptr [rcx], 0
    je .Lwoken
    cmp [rcx], rdi
    jne .Lnext
    or qword ptr [rcx], 1
    inc eax
    cmp eax, edx
    jl .Lnext
.Lwoken:
    dec qword ptr [rip + .Lcalls_left]
    add r11, 2
.Lstop:
    jmp r11

.org .Lstart + {bytes}
.popsection
