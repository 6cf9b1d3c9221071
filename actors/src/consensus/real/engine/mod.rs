//! A real etcd in place of the service's own members. The gateway needs the feature `etcd`.

#[cfg(feature = "etcd")]
mod gateway;

#[cfg(feature = "etcd")]
pub use gateway::{blueprint, reach};

/// The addresses of etcd, and the prefix of our keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Servers {
    /// Each `HOST:PORT`.
    pub addresses: Vec<String>,
    /// The prefix of every key.
    pub name: String,
    #[cfg(feature = "etcd")]
    options: gateway::Options,
}

impl Servers {
    /// Reads `etcd://HOST:PORT[,HOST:PORT...][/NAME][?OPTIONS]`. Opens none of the files that the options name.
    ///
    /// # Errors
    /// Says how to write it.
    pub fn read(url: &str) -> Result<Servers, String> {
        let wrong = || "write etcd://HOST:PORT,HOST:PORT or etcd://HOST:PORT/NAME".to_owned();
        #[cfg(feature = "etcd")]
        let (url, options) = gateway::Options::split(url)?;
        // Such a build reads a URL only to say that it has no gateway.
        #[cfg(not(feature = "etcd"))]
        let url = url.split_once('?').map_or(url, |(base, _)| base);
        if url.contains('@') {
            return Err(
                "a URL is no place for a secret: write etcd://HOST:PORT?user=NAME&password=file:PATH".to_owned()
            );
        }
        let rest = url.strip_prefix("etcd://").ok_or_else(wrong)?;
        let (addresses, name) = rest.split_once('/').unwrap_or((rest, "stormproof"));
        let addresses: Vec<String> = addresses.split(',').map(str::to_owned).collect();
        let plain = !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c));
        let dialled = |address: &String| {
            address.rsplit_once(':').is_some_and(|(host, port)| !host.is_empty() && port.parse::<u16>().is_ok())
        };
        if !plain || !addresses.iter().all(dialled) {
            return Err(wrong());
        }
        Ok(Servers {
            addresses,
            name: name.to_owned(),
            #[cfg(feature = "etcd")]
            options,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_names_the_servers_and_perhaps_the_keys() {
        let servers = Servers::read("etcd://a:1,b:2/test-7").unwrap();
        assert_eq!((servers.addresses, &*servers.name), (vec!["a:1".to_owned(), "b:2".to_owned()], "test-7"));
        assert_eq!(Servers::read("etcd://127.0.0.1:2379").unwrap().name, "stormproof");
    }

    #[test]
    fn a_wrong_engine_is_refused_with_its_remedy() {
        for bad in [
            "nats://a:1",
            "etcd://",
            "etcd://a",
            "etcd://a:b",
            "etcd://:1",
            "etcd://a:1/",
            "etcd://a:1/x/y",
            "etcd://me:secret@a:1",
        ] {
            assert!(Servers::read(bad).unwrap_err().contains("write etcd://HOST:PORT"), "{bad}");
        }
    }
}
