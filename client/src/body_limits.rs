//! These readers return an error if the body of a response is too large, arrives too slowly or pauses for too long.

use std::io::{self, Cursor, ErrorKind, Read};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

/// The speed of a body is checked only once its reader has waited for this long in all.
const GRACE_PERIOD: Duration = Duration::from_secs(5);
const MIN_BYTES_PER_SECOND: u64 = 20_000;

const CHUNK_BYTES: usize = 64 << 10;

/// A body with a limit for its size and a minimum for its speed.
pub struct BoundedBody<R> {
    body: R,
    max_bytes: u64,
    bytes_read: u64,
    waited: Duration,
}

impl<R> BoundedBody<R> {
    pub fn new(body: R, max_bytes: u64) -> Self {
        BoundedBody { body, max_bytes, bytes_read: 0, waited: Duration::ZERO }
    }
}

impl<R: Read> Read for BoundedBody<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let start = Instant::now();
        let count = self.body.read(buffer)?;
        self.waited += start.elapsed();
        self.bytes_read += count as u64;
        if self.bytes_read > self.max_bytes {
            return Err(ErrorKind::FileTooLarge.into());
        }
        if count > 0 && self.waited > GRACE_PERIOD && self.bytes_read < self.waited.as_secs() * MIN_BYTES_PER_SECOND {
            return Err(ErrorKind::TimedOut.into());
        }
        Ok(count)
    }
}

/// Receives the chunks of a body from the thread that reads it.
struct ChunkReader {
    chunks: Receiver<io::Result<Vec<u8>>>,
    chunk: Cursor<Vec<u8>>,
    longest_pause: Duration,
}

/// Returns a reader that fails if the body pauses for too long. The body is read on a separate thread, because ureq
/// limits only the time of a whole body.
pub fn with_longest_pause(mut body: impl Read + Send + 'static, longest_pause: Duration) -> io::Result<impl Read> {
    let (sender, chunks) = mpsc::sync_channel(16);
    thread::Builder::new().spawn(move || {
        let mut buffer = vec![0; CHUNK_BYTES];
        loop {
            let chunk = body.read(&mut buffer).map(|count| buffer[..count].to_vec());
            let has_data = chunk.as_ref().is_ok_and(|bytes| !bytes.is_empty());
            if sender.send(chunk).is_err() || !has_data {
                break;
            }
        }
    })?;
    Ok(ChunkReader { chunks, chunk: Cursor::default(), longest_pause })
}

impl Read for ChunkReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.chunk.position() == self.chunk.get_ref().len() as u64 {
            self.chunk = match self.chunks.recv_timeout(self.longest_pause) {
                Ok(chunk) => Cursor::new(chunk?),
                Err(RecvTimeoutError::Timeout) => return Err(ErrorKind::TimedOut.into()),
                Err(RecvTimeoutError::Disconnected) => Cursor::default(),
            };
        }
        self.chunk.read(buffer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_body_arrives_whole_unless_it_is_too_long_or_stalls() {
        let content = vec![7; 3 * CHUNK_BYTES + 1];
        let mut read = Vec::new();
        let watched = with_longest_pause(Cursor::new(content.clone()), Duration::from_secs(60)).unwrap();
        BoundedBody::new(watched, content.len() as u64).read_to_end(&mut read).unwrap();
        assert_eq!(read, content);

        let endless = BoundedBody::new(io::repeat(7), 1000).read_to_end(&mut read);
        assert_eq!(endless.unwrap_err().kind(), ErrorKind::FileTooLarge);

        let (silent, _open_end) = io::pipe().unwrap();
        let stalled = with_longest_pause(silent, Duration::from_millis(10)).unwrap().read_to_end(&mut read);
        assert_eq!(stalled.unwrap_err().kind(), ErrorKind::TimedOut);
    }
}
