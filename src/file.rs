//! Reads files whose paths a user supplies, so that no path can block the process or exhaust its memory.

use std::fs::OpenOptions;
use std::io::{self, Read};
use std::path::Path;

/// The size limit for a file. It is far more than any configuration or certificate chain needs.
pub(crate) const MOST_BYTES: u64 = 1024 * 1024;

/// Reads a regular file. Symbolic links are followed.
///
/// # Errors
/// The file cannot be read, is not a regular file (but a pipe, a device or a directory), or is larger than
/// [`MOST_BYTES`].
pub(crate) fn read_regular(path: &Path) -> io::Result<Vec<u8>> {
    let mut options = OpenOptions::new();
    // Without `O_NONBLOCK`, opening a pipe blocks until it has a writer. The flag has no effect on regular files.
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::custom_flags(&mut options, libc::O_NONBLOCK);
    let file = options.read(true).open(path)?;
    if !file.metadata()?.is_file() {
        return Err(io::Error::new(io::ErrorKind::InvalidInput, "it is not a regular file"));
    }
    let mut bytes = Vec::new();
    file.take(MOST_BYTES + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > MOST_BYTES {
        let message = format!("it holds more than {} KiB", MOST_BYTES / 1024);
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, message));
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::Command;

    #[test]
    fn only_regular_files_of_bounded_size_are_read() {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name);
        let error_of = |path: &Path| read_regular(path).unwrap_err().to_string();
        std::fs::write(path("file"), "text").unwrap();
        std::os::unix::fs::symlink(path("file"), path("link")).unwrap();
        assert_eq!(read_regular(&path("link")).unwrap(), b"text");
        assert!(Command::new("mkfifo").arg(path("pipe")).status().unwrap().success());
        for odd in [&path("pipe"), folder.path(), Path::new("/dev/zero")] {
            assert_eq!(error_of(odd), "it is not a regular file", "{}", odd.display());
        }
        std::fs::write(path("file"), vec![b' '; 1024 * 1024]).unwrap();
        assert_eq!(read_regular(&path("file")).unwrap().len(), 1024 * 1024);
        std::fs::write(path("file"), vec![b' '; 1024 * 1024 + 1]).unwrap();
        assert_eq!(error_of(&path("file")), "it holds more than 1024 KiB");
        assert!(error_of(&path("none")).contains("No such file"));
    }
}
