//! The options for reading an edge list. These are also the flags of `territory import`.

/// How to read an edge list. By default, everything is detected.
#[derive(Clone, Debug, Default)]
#[cfg_attr(feature = "cli", derive(clap::Args))]
#[non_exhaustive]
pub struct Options {
    /// The column where edges begin: its name, or its number from 1.
    #[cfg_attr(feature = "cli", arg(long, value_name = "COLUMN"))]
    pub from_column: Option<String>,
    /// The column where edges end.
    #[cfg_attr(feature = "cli", arg(long, value_name = "COLUMN"))]
    pub to_column: Option<String>,
    /// The column with the weights.
    #[cfg_attr(feature = "cli", arg(long, value_name = "COLUMN"))]
    pub weight_column: Option<String>,
    /// Gives each row the weight 1.
    #[cfg_attr(feature = "cli", arg(long, conflicts_with = "weight_column"))]
    pub unweighted: bool,
    /// The first row is an edge; the columns default to from, to and weight.
    #[cfg_attr(feature = "cli", arg(long))]
    pub no_header: bool,
    /// What separates the columns. All but a space are detected.
    #[cfg_attr(feature = "cli", arg(long, hide_possible_values = true, value_name = "comma|semicolon|tab|pipe|space"))]
    pub separator: Option<Separator>,
    /// The decimal mark, for weights such as 1.000.
    #[cfg_attr(feature = "cli", arg(long, hide_possible_values = true, value_name = "point|comma"))]
    pub decimal: Option<Decimal>,
    /// Keeps leading apostrophes, and accepts names that look like rounded numbers.
    #[cfg_attr(feature = "cli", arg(long))]
    pub verbatim: bool,
    /// Accepts this many MiB after decompression instead of 512, at any compression ratio.
    #[cfg_attr(feature = "cli", arg(long, value_name = "MIB"))]
    pub size_max: Option<u32>,
}

/// The character between columns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "cli", derive(clap::ValueEnum))]
#[non_exhaustive]
pub enum Separator {
    /// `,`
    #[cfg_attr(feature = "cli", value(alias = ","))]
    Comma,
    /// `;`
    #[cfg_attr(feature = "cli", value(alias = ";"))]
    Semicolon,
    /// A tab.
    #[cfg_attr(feature = "cli", value(aliases = ["\t", "\\t"]))]
    Tab,
    /// `|`
    #[cfg_attr(feature = "cli", value(alias = "|"))]
    Pipe,
    /// One space.
    #[cfg_attr(feature = "cli", value(alias = " "))]
    Space,
}

impl Separator {
    /// Without the space, which would make a header of the title "Edges from A to B".
    pub(super) const DETECTED: [Self; 4] = [Self::Comma, Self::Semicolon, Self::Tab, Self::Pipe];

    pub(super) fn byte(self) -> u8 {
        match self {
            Self::Comma => b',',
            Self::Semicolon => b';',
            Self::Tab => b'\t',
            Self::Pipe => b'|',
            Self::Space => b' ',
        }
    }
}

/// The decimal mark. The other mark then groups thousands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "cli", derive(clap::ValueEnum))]
pub enum Decimal {
    /// `1,250.0`
    #[cfg_attr(feature = "cli", value(alias = "."))]
    Point,
    /// `1.250,0`
    #[cfg_attr(feature = "cli", value(alias = ","))]
    Comma,
}
