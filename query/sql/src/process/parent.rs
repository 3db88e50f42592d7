//! Starts the process of a statement, and reads the tables for it.

use std::io::{self, Read, Write};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, sync_channel};
use std::time::Duration;

use arrow::array::{ArrayRef, RecordBatch, RecordBatchOptions};
use arrow::datatypes::{Field, Schema};
use needle_storage::ReadError;

use crate::error::{SqlError, out_of_memory};
use crate::execute::{Executor, StatementProgram};
use crate::journey_tables;
use crate::limits::{CANCEL_POLL_MS, PROCESS_FIRST_BYTES, SCAN_BYTES, SQL_STACK_BYTES};
use crate::memory::MemoryAccount;
use crate::rows::{Rows, result_bytes};
use crate::select::StatementResult;
use crate::server_link::{Frames, Request, StatementTask, TableRead};
use crate::table_provider::QuerySource;

/// Each attempt has so many times the memory of the one before it.
const GROWTH: usize = 4;
/// What the standard library and Arrow say in a panic for lack of memory.
const MEMORY_PANICS: [&str; 2] = ["alloc", "overflow"];

/// Runs a statement with more and more memory, until it has enough.
pub(super) fn run(
    program: &StatementProgram,
    source: &QuerySource,
    executor: &Executor,
    text: &str,
) -> Result<StatementResult, SqlError> {
    let account = executor.memory.account.as_deref();
    // Beside its pool, a plan has the batches that are on their way, and arrays that have grown.
    let wanted_max = (executor.bytes_max() / 2).saturating_mul(3).max(PROCESS_FIRST_BYTES);
    let bytes_max = account.map_or(wanted_max, |it| wanted_max.min(it.bytes_max() / 8 * 7));
    // An account that has waited for memory has what the last attempt lacked.
    let granted = account.map_or(0, |it| it.unused() / 8 * 7);
    let mut process_bytes = PROCESS_FIRST_BYTES.max(granted).min(bytes_max);
    loop {
        let charge = Charge::new(account, process_bytes)?;
        let pool_bytes = process_bytes.min(executor.bytes_max());
        let task = StatementTask { text: text.to_owned(), process_bytes, pool_bytes };
        let answer = attempt(program, source, executor, &task);
        drop(charge);
        match answer {
            Ok(result) => return reserved(result, executor),
            Err(Failure::Memory) if process_bytes < bytes_max => {
                process_bytes = process_bytes.saturating_mul(GROWTH).min(bytes_max);
            }
            Err(Failure::Memory) => return Err(out_of_memory()),
            Err(Failure::Other(error)) => return Err(error),
        }
    }
}

/// Why an attempt has no result.
enum Failure {
    /// The process needs more memory.
    Memory,
    Other(SqlError),
}

/// Bytes of an account, until this is dropped.
struct Charge<'a>(Option<&'a dyn MemoryAccount>, usize);

impl Charge<'_> {
    fn new(account: Option<&dyn MemoryAccount>, bytes: usize) -> Result<Charge<'_>, SqlError> {
        let is_granted = account.is_none_or(|account| account.try_grow(bytes));
        is_granted.then(|| Charge(account, bytes)).ok_or_else(out_of_memory)
    }
}

impl Drop for Charge<'_> {
    fn drop(&mut self) {
        self.0.iter().for_each(|account| account.shrink(self.1));
    }
}

/// The same result, with its memory reserved in this process.
fn reserved(result: StatementResult, executor: &Executor) -> Result<StatementResult, SqlError> {
    let (planned, batches) = result.rows.into_parts();
    let memory = executor.memory.reservation("result");
    memory.try_grow(batches.iter().map(received_bytes).sum())?;
    Ok(StatementResult { rows: Rows::reserved(planned, batches, memory), ..result })
}

/// The arrays of a received batch share one buffer, which each of them reports as its own.
fn received_bytes(batch: &RecordBatch) -> usize {
    let own =
        batch.columns().iter().map(|array| array.to_data().get_slice_memory_size().unwrap_or(0));
    result_bytes(batch) - batch.get_array_memory_size() + own.sum::<usize>()
}

fn attempt(
    program: &StatementProgram,
    source: &QuerySource,
    executor: &Executor,
    task: &StatementTask,
) -> Result<StatementResult, Failure> {
    let (mut child, stream) = spawn(program).map_err(|error| {
        Failure::Other(SqlError::Storage(format!(
            "cannot start a process for the statement: {error}"
        )))
    })?;
    let mut frames = Frames(Cancellable { stream, source });
    let outcome = std::thread::scope(|scope| {
        let mut reads = Reads { scope, source, executor, open: Vec::new() };
        frames.send(task).and_then(|()| reads.serve(&mut frames))
    });
    // A process that has closed its socket is ending, and keeps its own status.
    _ = child.kill();
    let ended = child.wait_with_output();
    match (outcome, ended) {
        _ if source.is_cancelled() => Err(Failure::Other(ReadError::Cancelled.into())),
        (Ok(answer), _) => answer,
        (Err(error), ended) => {
            let said =
                ended.as_ref().map(|it| String::from_utf8_lossy(&it.stderr)).unwrap_or_default();
            if MEMORY_PANICS.iter().any(|word| said.contains(word)) {
                return Err(Failure::Memory);
            }
            let status = ended.as_ref().map(|it| it.status.to_string()).unwrap_or_default();
            tracing::error!(%error, %said, status, "the process of a statement has failed");
            let message = "internal error: see the server log for the cause";
            Err(Failure::Other(SqlError::Storage(message.to_owned())))
        }
    }
}

/// Starts the process. Returns it with the socket that is its standard input.
fn spawn(program: &StatementProgram) -> io::Result<(Child, UnixStream)> {
    let (own, other) = UnixStream::pair()?;
    own.set_read_timeout(Some(Duration::from_millis(CANCEL_POLL_MS)))?;
    own.set_write_timeout(Some(Duration::from_millis(CANCEL_POLL_MS)))?;
    let child = Command::new(&program.path)
        .arg0("needle")
        .arg(program.argument)
        .envs([("RUST_BACKTRACE", "0"), program.environment])
        .stdin(OwnedFd::from(other))
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        // Ctrl-C is for the server, which finishes its open requests.
        .process_group(0)
        .spawn()?;
    Ok((child, own))
}

/// The reads that a process has opened, each on a thread of its own.
struct Reads<'scope, 'env> {
    scope: &'scope std::thread::Scope<'scope, 'env>,
    source: &'env QuerySource,
    executor: &'env Executor,
    /// By their numbers; none after the end.
    open: Vec<Option<RunningRead<'env>>>,
}

/// Its thread stops when this is dropped.
struct RunningRead<'a> {
    batches: Receiver<Result<RecordBatch, SqlError>>,
    stops: Arc<AtomicBool>,
    _charge: Charge<'a>,
}

impl Drop for RunningRead<'_> {
    fn drop(&mut self) {
        self.stops.store(true, Ordering::Relaxed);
    }
}

impl<'env> Reads<'_, 'env> {
    /// Answers the requests of the process until it sends its result.
    fn serve(
        &mut self,
        frames: &mut Frames<Cancellable<'_>>,
    ) -> io::Result<Result<StatementResult, Failure>> {
        loop {
            match frames.receive()? {
                Request::KnownFields(range) => frames.send(&self.source.fields_around(range))?,
                Request::Open(read) => match self.start(*read) {
                    Ok(running) => {
                        frames.send(&self.open.len())?;
                        self.open.push(Some(running));
                    }
                    Err(error) => return Ok(Err(Failure::Other(error))),
                },
                Request::Next(number) => match self.next(number) {
                    Ok(batch) => {
                        frames.send(&batch.is_some())?;
                        batch.map_or(Ok(()), |batch| frames.send_batch(&batch))?;
                    }
                    Err(error) => return Ok(Err(Failure::Other(error))),
                },
                Request::Close(number) => self.open[number] = None,
                Request::Failure(error) if error == out_of_memory() => {
                    return Ok(Err(Failure::Memory));
                }
                Request::Failure(error) => return Ok(Err(Failure::Other(error))),
                Request::Answer { batches, notes, numbers } => {
                    let planned = frames.receive_batch()?.schema();
                    let batches =
                        (0..batches).map(|_| frames.receive_batch()).collect::<io::Result<_>>()?;
                    let rows = Rows::reserved(
                        planned,
                        batches,
                        self.executor.memory.reservation("result"),
                    );
                    return Ok(Ok(StatementResult { rows, notes, numbers }));
                }
            }
        }
    }

    fn start(&self, read: TableRead) -> Result<RunningRead<'env>, SqlError> {
        const RECORD_BYTES: u64 = 256;
        let account = self.executor.memory.account.as_deref();
        let stored = self.source.snapshot.shard_rows().saturating_mul(RECORD_BYTES);
        let bytes =
            SCAN_BYTES.min(stored as usize).min(account.map_or(0, |it| it.bytes_max() / 64));
        let charge = Charge::new(account, bytes)?;
        let stops = Arc::<AtomicBool>::default();
        let mut source = self.source.clone();
        source.cancelled = stops.clone();
        let executor = self.executor;
        let (sender, batches) = sync_channel(1);
        let reading = move || {
            let send = |columns, rows| {
                sender
                    .send(unnamed(columns, rows))
                    .map_err(|_| SqlError::from(ReadError::Cancelled))
            };
            // A process that has closed the read does not want its error.
            _ = journey_tables::read(&source, executor, &read, &send)
                .map_err(|it| sender.send(Err(it)));
        };
        let thread = std::thread::Builder::new().stack_size(SQL_STACK_BYTES / 8);
        let started = thread.spawn_scoped(self.scope, reading);
        started.map_err(|error| SqlError::Storage(format!("cannot start a thread: {error}")))?;
        Ok(RunningRead { batches, stops, _charge: charge })
    }

    /// The next batch of a read; none at its end.
    fn next(&mut self, number: usize) -> Result<Option<RecordBatch>, SqlError> {
        use std::sync::mpsc::RecvTimeoutError::{Disconnected, Timeout};
        while let Some(read) = &self.open[number] {
            match read.batches.recv_timeout(Duration::from_millis(CANCEL_POLL_MS)) {
                _ if self.source.is_cancelled() => return Err(ReadError::Cancelled.into()),
                Ok(batch) => return batch.map(Some),
                Err(Disconnected) => self.open[number] = None,
                Err(Timeout) => {}
            }
        }
        Ok(None)
    }
}

/// A batch whose columns the process knows by their positions.
fn unnamed(columns: Vec<ArrayRef>, rows: usize) -> Result<RecordBatch, SqlError> {
    let fields = columns.iter().map(|column| Field::new("", column.data_type().clone(), true));
    let schema = Arc::new(Schema::new(Vec::from_iter(fields)));
    let options = RecordBatchOptions::new().with_row_count(Some(rows));
    RecordBatch::try_new_with_options(schema, columns, &options)
        .map_err(|error| SqlError::Storage(error.to_string()))
}

/// A socket with timeouts, which waits until the query is cancelled.
struct Cancellable<'a> {
    stream: UnixStream,
    source: &'a QuerySource,
}

impl Cancellable<'_> {
    fn retry<T>(
        &mut self,
        mut call: impl FnMut(&mut UnixStream) -> io::Result<T>,
    ) -> io::Result<T> {
        while !self.source.is_cancelled() {
            match call(&mut self.stream) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                result => return result,
            }
        }
        Err(io::Error::other(ReadError::Cancelled))
    }
}

impl Read for Cancellable<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.retry(|stream| stream.read(buffer))
    }
}

impl Write for Cancellable<'_> {
    fn write(&mut self, buffer: &[u8]) -> io::Result<usize> {
        self.retry(|stream| stream.write(buffer))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
