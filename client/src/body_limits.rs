//! Readers that give up on a body which stalls, trickles or does not end.

use std::io::{self, Cursor, ErrorKind, Read};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

/// Once a body has kept its reader waiting for this long, it must have delivered [`SLOWEST`] bytes per second.
const PATIENCE: Duration = Duration::from_secs(5);
const SLOWEST: u64 = 20_000;

const CHUNK: usize = 64 << 10;

pub struct BoundedBody<R> {
    body: R,
    most: u64,
    read: u64,
    waited: Duration,
}

impl<R> BoundedBody<R> {
    pub fn new(body: R, most: u64) -> Self {
        BoundedBody { body, most, read: 0, waited: Duration::ZERO }
    }
}

impl<R: Read> Read for BoundedBody<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let start = Instant::now();
        let count = self.body.read(buffer)?;
        self.waited += start.elapsed();
        self.read += count as u64;
        if self.read > self.most {
            return Err(ErrorKind::FileTooLarge.into());
        }
        if count > 0 && self.waited > PATIENCE && self.read < self.waited.as_secs() * SLOWEST {
            return Err(ErrorKind::TimedOut.into());
        }
        Ok(count)
    }
}

struct ChunkReader {
    chunks: Receiver<io::Result<Vec<u8>>>,
    chunk: Cursor<Vec<u8>>,
    longest_pause: Duration,
}

/// Reads the body on a thread of its own, because ureq limits only the time of a whole body.
pub fn with_longest_pause(mut body: impl Read + Send + 'static, longest_pause: Duration) -> io::Result<impl Read> {
    let (sender, chunks) = mpsc::sync_channel(16);
    thread::Builder::new().spawn(move || {
        let mut buffer = vec![0; CHUNK];
        loop {
            let chunk = body.read(&mut buffer).map(|count| buffer[..count].to_vec());
            let is_last = chunk.as_ref().map_or(true, Vec::is_empty);
            if sender.send(chunk).is_err() || is_last {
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
        let content = vec![7; 3 * CHUNK + 1];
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
