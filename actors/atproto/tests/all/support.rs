//! Published test files, which are not part of this repository. Each function reports a skip if they are missing.

#![expect(clippy::disallowed_methods, reason = "the test data is on the machine's disk")]

/// A test file.
pub fn bytes(path: &str) -> Option<Vec<u8>> {
    skip::public_data(path).map(|path| std::fs::read(path).unwrap())
}

/// A test file in JSON.
pub fn json(path: &str) -> Option<serde_json::Value> {
    bytes(path).map(|bytes| serde_json::from_slice(&bytes).unwrap())
}

/// The names of the files in a folder, sorted.
pub fn names(path: &str) -> Option<Vec<String>> {
    let entries = std::fs::read_dir(skip::public_data(path)?).unwrap();
    let mut names: Vec<String> = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    Some(names)
}
