//! Finds the structure of a command in the language of POSIX's shell. It expands nothing.

use std::ops::Range;

const DEPTH_MAX: usize = 32;
/// These characters end a word.
const SEPARATORS: &[u8] = b" \t\n;&|()<>";
/// These words end a list.
const CLOSERS: [&str; 8] = ["}", "do", "done", "elif", "else", "esac", "fi", "then"];
/// An operator comes before those that it begins with.
const REDIRECTIONS: [&str; 9] = ["<<-", "<<", "<&", "<>", "<", ">>", ">&", ">|", ">"];

/// Commands that run one after the other.
pub type List<'a> = Vec<Chain<'a>>;

/// Pipelines that `&&` and `||` join.
pub struct Chain<'a> {
    /// Its place in the script.
    pub span: Range<usize>,
    /// There is at least one.
    pub pipelines: Vec<Pipeline<'a>>,
    /// Whether `&` follows it.
    pub is_background: bool,
}

/// Stages that `|` joins.
pub struct Pipeline<'a> {
    /// Whether it follows `||`.
    pub is_fallback: bool,
    /// Whether it begins with `!`.
    pub is_negated: bool,
    /// There is at least one.
    pub stages: Vec<Stage<'a>>,
}

/// One command, with its redirections.
pub struct Stage<'a> {
    /// Its place in the script.
    pub span: Range<usize>,
    /// Which kind of command it is.
    pub form: Form<'a>,
    /// The command substitutions in its words and here-documents.
    pub substitutions: Vec<List<'a>>,
    /// Whether it has `2>/dev/null`.
    pub is_silenced: bool,
    /// Whether it has an assignment, a redirection, an expansion or a pattern.
    pub needs_shell: bool,
}

/// The kinds of command.
pub enum Form<'a> {
    /// The name and the arguments, as they are written.
    Simple(Vec<&'a str>),
    /// `if`; or without conditions, `case` or a group.
    Branches {
        /// What follows `if` and each `elif`.
        conditions: Vec<List<'a>>,
        /// What each branch runs.
        bodies: Vec<List<'a>>,
    },
    /// `while` or `until`; or without a condition, `for`.
    Loop {
        /// What runs before each round.
        condition: List<'a>,
        /// What follows `do`.
        body: List<'a>,
    },
    /// The definition of a function.
    Function {
        /// The name that calls it.
        name: &'a str,
        /// What a call runs.
        body: Box<Stage<'a>>,
    },
}

/// `None` if the script has a mistake, or a form that is not known here.
pub fn parse(script: &str) -> Option<List<'_>> {
    Parser::new(script, 0, 0).whole()
}

struct Parser<'a> {
    text: &'a str,
    at: usize,
    /// The end of the last word or bracket.
    end: usize,
    depth: usize,
    /// The here-documents that follow the current line.
    documents: Option<Range<usize>>,
    /// These three belong to the current stage.
    substitutions: Vec<List<'a>>,
    is_silenced: bool,
    needs_shell: bool,
}

impl<'a> Parser<'a> {
    fn new(text: &'a str, at: usize, depth: usize) -> Parser<'a> {
        Parser {
            text,
            at,
            end: at,
            depth,
            documents: None,
            substitutions: Vec::new(),
            is_silenced: false,
            needs_shell: false,
        }
    }

    fn whole(mut self) -> Option<List<'a>> {
        self.list().filter(|_| self.rest().is_empty())
    }

    fn rest(&self) -> &'a [u8] {
        self.text.as_bytes().get(self.at..).unwrap_or_default()
    }

    fn has(&self, token: &str) -> bool {
        self.rest().starts_with(token.as_bytes())
    }

    fn distance_to(&self, byte: u8) -> Option<usize> {
        self.rest().iter().position(|it| *it == byte)
    }

    fn skip_blanks(&mut self) {
        loop {
            self.at += match self.rest() {
                [b' ' | b'\t', ..] => 1,
                [b'\\', b'\n', ..] => 2,
                rest @ [b'#', ..] => self.distance_to(b'\n').unwrap_or(rest.len()),
                _ => return,
            };
        }
    }

    fn skip_lines(&mut self) -> Option<()> {
        self.skip_blanks();
        while self.has("\n") {
            self.at += 1;
            if let Some(documents) = self.documents.take() {
                self.at = (documents.start == self.at).then_some(documents.end)?;
            }
            self.skip_blanks();
        }
        Some(())
    }

    fn take(&mut self, token: &str) -> Option<()> {
        self.skip_blanks();
        self.has(token).then(|| (self.at, self.end) = (self.at + token.len(), self.at + token.len()))
    }

    fn has_keyword(&self, word: &str) -> bool {
        self.has(word) && self.rest().get(word.len()).is_none_or(|next| SEPARATORS.contains(next))
    }

    fn keyword(&mut self, word: &str) -> Option<()> {
        self.skip_blanks();
        if self.has_keyword(word) { self.take(word) } else { None }
    }

    fn nested<T>(&mut self, parse: impl FnOnce(&mut Self) -> Option<T>) -> Option<T> {
        self.depth += 1;
        let parsed = if self.depth > DEPTH_MAX { None } else { parse(self) };
        self.depth -= 1;
        parsed
    }

    fn list(&mut self) -> Option<List<'a>> {
        let mut list = Vec::new();
        loop {
            self.skip_lines()?;
            if self.rest().is_empty()
                || self.has(")")
                || self.has(";;")
                || CLOSERS.iter().any(|it| self.has_keyword(it))
            {
                return Some(list);
            }
            list.push(self.chain()?);
        }
    }

    fn list_until(&mut self, closer: &str) -> Option<List<'a>> {
        let list = self.list()?;
        self.take(closer).and(Some(list))
    }

    fn chain(&mut self) -> Option<Chain<'a>> {
        let start = self.at;
        let mut pipelines = vec![self.pipeline(false)?];
        while let Some(joint) = ["&&", "||"].into_iter().find(|joint| self.take(joint).is_some()) {
            self.skip_lines()?;
            pipelines.push(self.pipeline(joint == "||")?);
        }
        let span = start..self.end;
        let is_background = self.take("&").is_some();
        if !self.has(";;") {
            self.take(";");
        }
        Some(Chain { span, pipelines, is_background })
    }

    fn pipeline(&mut self, is_fallback: bool) -> Option<Pipeline<'a>> {
        let is_negated = self.keyword("!").is_some();
        let mut stages = vec![self.nested(Self::stage)?];
        while !self.has("||") && self.take("|").is_some() {
            self.skip_lines()?;
            stages.push(self.nested(Self::stage)?);
        }
        Some(Pipeline { is_fallback, is_negated, stages })
    }

    fn stage(&mut self) -> Option<Stage<'a>> {
        self.skip_blanks();
        let start = self.at;
        let outer = (
            std::mem::take(&mut self.substitutions),
            std::mem::take(&mut self.is_silenced),
            std::mem::take(&mut self.needs_shell),
        );
        let form = self.form()?;
        self.redirections()?;
        let substitutions = std::mem::replace(&mut self.substitutions, outer.0);
        let is_silenced = std::mem::replace(&mut self.is_silenced, outer.1);
        let needs_shell = std::mem::replace(&mut self.needs_shell, outer.2);
        (self.end > start).then_some(Stage { span: start..self.end, form, substitutions, is_silenced, needs_shell })
    }

    fn form(&mut self) -> Option<Form<'a>> {
        let group = |body| Form::Branches { conditions: Vec::new(), bodies: vec![body] };
        if self.take("(").is_some() {
            return self.list_until(")").map(group);
        }
        match ["{", "if", "case", "for", "while", "until"].into_iter().find(|word| self.keyword(word).is_some()) {
            Some("{") => self.list_until("}").map(group),
            Some("if") => self.if_clause(),
            Some("case") => self.case_clause(),
            Some("for") => self.for_clause(),
            Some(_) => Some(Form::Loop { condition: self.list_until("do")?, body: self.list_until("done")? }),
            None => self.simple(),
        }
    }

    fn if_clause(&mut self) -> Option<Form<'a>> {
        let (mut conditions, mut bodies) = (Vec::new(), Vec::new());
        while conditions.is_empty() || self.keyword("elif").is_some() {
            conditions.push(self.list_until("then")?);
            bodies.push(self.list()?);
        }
        self.keyword("else");
        bodies.push(self.list_until("fi")?);
        Some(Form::Branches { conditions, bodies })
    }

    fn case_clause(&mut self) -> Option<Form<'a>> {
        self.word()?;
        self.skip_lines()?;
        self.keyword("in")?;
        let mut bodies = Vec::new();
        while self.skip_lines().and_then(|()| self.keyword("esac")).is_none() {
            self.take("(");
            while self.take(")").is_none() {
                self.word()?;
                self.take("|");
            }
            bodies.push(self.list()?);
            self.take(";;");
        }
        Some(Form::Branches { conditions: Vec::new(), bodies })
    }

    fn for_clause(&mut self) -> Option<Form<'a>> {
        while self.keyword("do").is_none() {
            self.word()?;
            self.take(";");
            self.skip_lines()?;
        }
        Some(Form::Loop { condition: Vec::new(), body: self.list_until("done")? })
    }

    fn simple(&mut self) -> Option<Form<'a>> {
        let mut words = Vec::new();
        loop {
            self.redirections()?;
            if let [name] = words[..]
                && self.take("(").is_some()
            {
                self.take(")")?;
                self.skip_lines()?;
                return Some(Form::Function { name, body: Box::new(self.nested(Self::stage)?) });
            } else if self.rest().first().is_none_or(|next| SEPARATORS.contains(next)) {
                return Some(Form::Simple(words));
            }
            let word = self.word()?;
            if words.is_empty() && is_assignment(word) {
                self.needs_shell = true;
            } else {
                words.push(word);
            }
        }
    }

    fn redirections(&mut self) -> Option<()> {
        loop {
            self.skip_blanks();
            let rest = self.rest();
            let (number, rest) = rest.split_at(rest.first().is_some_and(u8::is_ascii_digit).into());
            let Some(operator) = REDIRECTIONS.into_iter().find(|it| rest.starts_with(it.as_bytes())) else {
                return Some(());
            };
            self.at += number.len() + operator.len();
            let target = self.word()?;
            self.needs_shell = true;
            self.is_silenced |= number == b"2" && target == "/dev/null";
            if operator.starts_with("<<") {
                self.document(target, operator == "<<-")?;
            }
        }
    }

    /// Reads ahead, because a here-document begins only on the next line.
    fn document(&mut self, delimiter: &str, strips_tabs: bool) -> Option<()> {
        let next_line = self.at + self.distance_to(b'\n')? + 1;
        let earlier = self.documents.take().unwrap_or(next_line..next_line);
        let bare = delimiter.replace(['\'', '"', '\\'], "");
        let is_end = |line: &str| line.trim_start_matches(|c| strips_tabs && c == '\t').trim_end_matches('\n') == bare;
        let lines = self.text.get(earlier.end..)?.split_inclusive('\n');
        let end = earlier.end + lines.take_while(|line| !is_end(line)).map(str::len).sum::<usize>();
        let mut body = Parser::new(&self.text[..end], earlier.end, self.depth);
        while bare == delimiter && !body.rest().is_empty() {
            body.piece(true)?;
        }
        self.substitutions.append(&mut body.substitutions);
        self.documents = Some(earlier.start..end + self.text[end..].split_inclusive('\n').next()?.len());
        Some(())
    }

    fn word(&mut self) -> Option<&'a str> {
        self.skip_blanks();
        let start = self.at;
        while self.rest().first().is_some_and(|next| !SEPARATORS.contains(next)) {
            self.piece(false)?;
        }
        self.end = self.at;
        self.text.get(start..self.at).filter(|word| !word.is_empty())
    }

    /// Takes a byte, or all that it opens.
    fn piece(&mut self, is_quoted: bool) -> Option<()> {
        let rest = self.rest();
        self.at += 1;
        self.needs_shell |= matches!((rest, is_quoted), ([b'$' | b'`', ..], _) | ([b'*', ..], false));
        match rest {
            [] => return None,
            [b'\\', ..] => self.at += 1,
            [b'\'', ..] if !is_quoted => self.at += self.distance_to(b'\'')? + 1,
            [b'"', ..] if !is_quoted => self.nested(|it| it.pieces_until("\"", true))?,
            [b'$', b'{', ..] => self.nested(|it| it.pieces_until("}", is_quoted))?,
            [b'$', b'(', b'(', ..] => self.nested(Self::arithmetic)?,
            [b'$', b'(', ..] => {
                self.at += 1;
                let list = self.list_until(")")?;
                self.substitutions.push(list);
            }
            [b'`', ..] => self.backquotes()?,
            _ => {}
        }
        Some(())
    }

    fn pieces_until(&mut self, closer: &str, is_quoted: bool) -> Option<()> {
        while !self.has(closer) {
            self.piece(is_quoted)?;
        }
        self.at += closer.len();
        Some(())
    }

    fn arithmetic(&mut self) -> Option<()> {
        let mut open = 0;
        loop {
            open += i32::from(self.has("(")) - i32::from(self.has(")"));
            self.piece(true)?;
            if open == 0 {
                return Some(());
            }
        }
    }

    /// The shell removes backslashes before it parses the command, so one that has any is left alone.
    fn backquotes(&mut self) -> Option<()> {
        let start = self.at;
        while *self.rest().first()? != b'`' {
            self.at += 1 + usize::from(self.has("\\"));
        }
        if !self.text[start..self.at].contains('\\') {
            self.substitutions.push(Parser::new(&self.text[..self.at], start, self.depth).whole()?);
        }
        self.at += 1;
        Some(())
    }
}

fn is_assignment(word: &str) -> bool {
    word.split_once('=').is_some_and(|(name, _)| name.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'_'))
}
