//! Keeps text from being read as HTML.

/// `text` as the content of an element, or as an attribute's value in double quotes.
pub fn escape_html(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}
