//! Where a Kafka is, and how it is reached.

use super::sasl::Mechanism;
use host::gateway::access::{Access, redacted};

/// Where a Kafka is: `kafka://HOST:PORT[,HOST:PORT...]/NAME`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Servers {
    /// Each `HOST:PORT`.
    pub addresses: Vec<String>,
    /// The prefix of the topics' names.
    pub name: String,
}

impl Servers {
    /// Reads a URL.
    ///
    /// # Errors
    /// Says how to write it.
    pub fn read(url: &str) -> Result<Servers, String> {
        let found = url.strip_prefix("kafka://").and_then(|rest| rest.split_once('/'));
        let is_plain =
            |name: &str| !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c));
        let (addresses, name) = found
            .filter(|(_, name)| is_plain(name))
            .ok_or("write kafka://HOST:PORT/NAME; the topics are NAME-0, NAME-1 ...")?;
        Ok(Servers { addresses: addresses.split(',').map(str::to_owned).collect(), name: name.to_owned() })
    }

    /// Checks that a server answers.
    ///
    /// # Errors
    /// Why none does.
    pub fn reach(&self) -> Result<(), String> {
        Engine::from(self.clone()).reach()
    }
}

/// [`Servers`] with the options of their URL: those of [`host::gateway::access`], `mechanism` and `replicas`.
#[derive(Clone, Debug)]
pub struct Engine {
    pub(super) servers: Servers,
    pub(super) access: Access,
    pub(super) mechanism: Mechanism,
    /// Of each new topic; `None` to choose by the size and the defaults of the cluster.
    pub(super) replicas: Option<i16>,
}

impl From<Servers> for Engine {
    fn from(servers: Servers) -> Engine {
        Engine { servers, access: Access::default(), mechanism: Mechanism::default(), replicas: None }
    }
}

impl Engine {
    /// Reads a URL, and the files and variables that it names.
    ///
    /// # Errors
    /// Says how to write it.
    pub fn read(url: &str) -> Result<Engine, String> {
        Engine::parse(url).map_err(|why| format!("{}: {why}", redacted(url)))
    }

    fn parse(url: &str) -> Result<Engine, String> {
        let (base, access) = Access::split(url, &["user", "password", "mechanism", "replicas"])?;
        if base.contains('@') {
            return Err("a URL is no place for a secret: write `?user=NAME&password=file:PATH`".to_owned());
        }
        let mechanism = access.option("mechanism").map(Mechanism::read).transpose()?;
        if mechanism.is_some() && access.user.is_none() {
            return Err("`mechanism` needs `user` and `password`: add them".to_owned());
        }
        let count = |text: &str| text.parse().ok().filter(|count| *count > 0).ok_or("write `replicas=N`, from 1");
        let replicas = access.option("replicas").map(count).transpose()?;
        access.verify()?;
        Ok(Engine { servers: Servers::read(base)?, mechanism: mechanism.unwrap_or_default(), replicas, access })
    }
}

#[cfg(test)]
mod tests {
    use super::{Engine, Servers};

    #[test]
    fn a_url_names_the_servers_and_the_topics() {
        let servers = Servers::read("kafka://a:1,b:2/graph").unwrap();
        assert_eq!((servers.addresses, &*servers.name), (vec!["a:1".to_owned(), "b:2".to_owned()], "graph"));
        for wrong in ["a:1/graph", "kafka://a:1", "kafka://a:1/", "kafka://a:1/a b"] {
            assert!(Servers::read(wrong).unwrap_err().starts_with("write kafka://"), "{wrong}");
        }
    }

    #[test]
    fn a_wrong_option_is_refused_with_its_remedy_and_without_its_secret() {
        for (url, remedy) in [
            ("kafka://me:hunter2@a:1/graph", "user=NAME&password=file:PATH"),
            ("kafka://a:1/graph?user=me&password=hunter2", "password=file:PATH"),
            ("kafka://a:1/graph?mechanism=GSSAPI", "SCRAM-SHA-512"),
            ("kafka://a:1/graph?mechanism=PLAIN", "needs `user`"),
            ("kafka://a:1/graph?replicas=0", "from 1"),
        ] {
            let why = Engine::read(url).unwrap_err();
            assert!(why.contains(remedy) && !why.contains("hunter2"), "{url}: {why}");
        }
    }
}
