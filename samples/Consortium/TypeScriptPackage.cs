using System.ComponentModel;
using System.Diagnostics;
using Microsoft.Extensions.FileProviders;

namespace Consortium;

/// <summary>Builds and serves this clone's npm package. Your own application would install it instead.</summary>
internal static class TypeScriptPackage
{
    private const string Advice =
        "This sample needs Node.js 26 or newer with npm, to build the package that signs in the browser. "
        + "Install both from https://nodejs.org (Debian: apt-get install nodejs npm).";

    private static readonly string Folder = (string)AppContext.GetData(nameof(TypeScriptPackage))!;

    /// <returns>What went wrong; null if the package is ready.</returns>
    public static async Task<string?> BuildAsync()
    {
        Console.WriteLine("Building the TypeScript package.");
        var installedAt = File.GetLastWriteTimeUtc(Path.Combine(Folder, "node_modules", ".package-lock.json"));
        var isInstalled = installedAt >= File.GetLastWriteTimeUtc(Path.Combine(Folder, "package-lock.json"));
        var problem = isInstalled ? null : await RunNpmAsync("ci --include=dev --ignore-scripts --no-audit --no-fund");
        return problem ?? await RunNpmAsync("run --silent build");
    }

    /// <summary>Serves the modules that the page's import map names.</summary>
    public static void UseTypeScriptPackage(this IApplicationBuilder app)
    {
        Serve("/lib/orleanspbft", "dist");
        Serve("/lib/jose", "node_modules/jose/dist/webapi");
        Serve("/lib/lossless-json", "node_modules/lossless-json/lib/esm");

        void Serve(string path, string subfolder)
        {
            var files = new PhysicalFileProvider(Path.Combine(Folder, subfolder));
            app.UseStaticFiles(new StaticFileOptions { RequestPath = path, FileProvider = files });
        }
    }

    private static async Task<string?> RunNpmAsync(string arguments)
    {
        ProcessStartInfo start = OperatingSystem.IsWindows()
            ? new("cmd.exe", $"/c npm {arguments}") // npm is a batch file there
            : new("npm", arguments);
        start.WorkingDirectory = Folder;
        try
        {
            using var npm = Process.Start(start)!;
            await npm.WaitForExitAsync();
            return npm.ExitCode == 0 ? null : $"'npm {arguments}' failed, and has printed why. {Advice}";
        }
        catch (Win32Exception)
        {
            return $"npm could not be started. {Advice}";
        }
    }
}
