//! Linux allows any bytes in a name, but the disk keeps text. So each byte that is not UTF-8 gets a stand-in.
//!
//! The stand-ins are the last 128 code points, which no script uses. If a name has one of those itself, its bytes get
//! stand-ins too, so two names never become the same.

use std::borrow::Cow;

/// A byte's stand-in is this number plus the byte.
const BASE: u32 = 0x10_ff00;

fn stand_in(byte: u8) -> char {
    char::from_u32(BASE + u32::from(byte)).expect("it is a code point")
}

fn byte_of(letter: char) -> Option<u8> {
    u8::try_from(u32::from(letter).checked_sub(BASE)?).ok().filter(|byte| !byte.is_ascii())
}

/// The text by which the disk knows a program's name or path.
pub fn to_text(bytes: &[u8]) -> String {
    if bytes.is_ascii() {
        return String::from_utf8_lossy(bytes).into_owned();
    }
    let mut text = String::new();
    for chunk in bytes.utf8_chunks() {
        for letter in chunk.valid().chars() {
            match byte_of(letter) {
                Some(_) => text.extend(letter.to_string().bytes().map(stand_in)),
                None => text.push(letter),
            }
        }
        text.extend(chunk.invalid().iter().copied().map(stand_in));
    }
    text
}

/// The inverse of [`to_text`].
pub fn to_bytes(text: &str) -> Cow<'_, [u8]> {
    if text.is_ascii() {
        return text.as_bytes().into();
    }
    let bytes = |letter: char| byte_of(letter).map_or_else(|| letter.to_string().into_bytes(), |byte| vec![byte]);
    text.chars().flat_map(bytes).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::outside::Random;

    #[test]
    fn any_name_comes_back_unchanged() {
        let parts: [&[u8]; 6] = [b"a", b"\xff", b"\xc3", b"\xa9", b"\xf4\x8f", "\u{10ffff}".as_bytes()];
        let mut random = Random(0);
        for _ in 0..2_000 {
            let name = [(); 4].map(|()| parts[random.below(parts.len())]).concat();
            assert_eq!(to_bytes(&to_text(&name)), name);
        }
        assert_eq!(to_text("café".as_bytes()), "café");
    }
}
