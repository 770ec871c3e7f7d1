// dotnet run --project docs/site                  builds and checks the site, and serves it at http://localhost:8080
// dotnet run --project docs/site -- --port 8081   serves it at another port
// dotnet run --project docs/site -- --no-serve    leaves the site in artifacts/site/html
using OrleansPbft.Site;

if (args is not ([] or ["--no-serve"] or ["--port", _]))
{
    await Console.Error.WriteLineAsync("Give no arguments, --port NUMBER, or --no-serve.");
    return 2;
}

try
{
    var site = new SiteFolder();
    site.Reset();
    var api = new ApiReference(site);
    var pages = new Pages(site, api);

    Console.WriteLine("Copying the pages.");
    pages.Copy();
    Console.WriteLine("Reading the API of the packages. The first run also downloads DocFX.");
    api.CopyAssemblies();
    site.Run("dotnet", "tool", "restore", "--verbosity", "quiet");
    site.RunDocfx("metadata");
    api.LinkToManual(pages);
    Console.WriteLine("Building the site.");
    site.RunDocfx("build");
    SearchIndex.SeparateNames(site);
    var members = api.CheckCompleteness();
    Console.WriteLine($"The site is in {site.Html}, with {pages.Count} pages and {members} public types and members.");

    if (args is not ["--no-serve"])
        site.Run("dotnet", ["docfx", "serve", site.Html, .. args]);
    return 0;
}
catch (SiteException failure)
{
    await Console.Error.WriteLineAsync(failure.Message);
    return 1;
}
