using OrleansPbft;

// The silo of one company. docs/guides/register.md shows its daily work. To try all four on one machine:
//   dotnet run --project client -- cluster start register --project samples/Register
//   dotnet run --project client -- --config register/client call Certificate 4711 Issue "Turbine blade" 2030-12-31
//   dotnet run --project client -- --config register/client call Certificate 4711 Show
//   dotnet run --project client -- cluster stop register
return PbftHost.Run(args);
