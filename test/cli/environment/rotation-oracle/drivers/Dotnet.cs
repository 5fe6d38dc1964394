// The parser that Npgsql and MySqlConnector inherit from .NET. See ../drivers.ts for the protocol.
using System;
using System.Data.Common;
using System.Linq;

class Dotnet {
  static readonly string[] Synonyms = {
    "host,server,data source", "port", "username,user id,uid,user", "password,pwd", "database,initial catalog",
  };

  static void Main() {
    for (string line; (line = Console.ReadLine()) != null; ) {
      try {
        var parsed = new DbConnectionStringBuilder { ConnectionString = line.Split('\t')[1] };
        var fields = Synonyms.Select(keys => keys.Split(',').Where(parsed.ContainsKey).Select(key => parsed[key]).LastOrDefault() ?? "");
        Console.WriteLine("ok\t" + string.Join("\t", fields));
      } catch (ArgumentException error) {
        Console.WriteLine(error.GetType());
      }
    }
  }
}
