//! Starts the program. Its code is a library, so that the fuzz targets can call it.

/// With few arenas, the threads of a busy server wait for the locks of glibc's allocator. With
/// many, it keeps too much freed memory. `src/allocator.rs` has the options of jemalloc.
#[cfg(target_os = "linux")]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

fn main() -> std::process::ExitCode {
    needle::main()
}
