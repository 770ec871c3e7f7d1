// Starts four silos that are one Orleans cluster, with a replica on each, and the Aspire dashboard. Ctrl-C stops all of
// them. For a silo's own dashboard, the console's 'status dashboard' prints a link.
const int Replicas = 4;
const int FirstPort = 5080; // where the console looks for a silo

var builder = DistributedApplication.CreateBuilder(args);
builder.Configuration["AppHost:OtlpApiKey"] = "local"; // so that a console in another terminal can send its traces, too
builder.Configuration["DcpPublisher:WaitForResourceCleanup"] = "true"; // Ctrl-C returns when all silos have stopped
builder.Configuration["Logging:LogLevel:Microsoft.AspNetCore"] = "Error"; // the dashboard's requests would bury its address
var temporary = Directory.CreateTempSubdirectory("orleanspbft-"); // each start makes a new cluster
var folder = Path.Combine(temporary.FullName, "cluster");
var keys = builder
    .AddProject<Projects.OrleansPbft_ClientConsole>("keys")
    .WithArgs(
        "keys",
        "init",
        "--access",
        "Open",
        "--out",
        folder,
        "--replicas",
        $"{Replicas}",
        "--http-port",
        $"{FirstPort}"
    );

// These puts are there to look at from the start. The first ones wait for the JIT compiler, and the last is typical.
var puts = builder
    .AddProject<Projects.OrleansPbft_ClientConsole>("console")
    .WithArgs("bench", "--operations", "5", "--clients", "1", "--bundle", "1", "--warmup", "0")
    .WithArgs("--endpoint", $"http://127.0.0.1:{FirstPort}")
    .WithEnvironment("Pbft__Telemetry__SampleRatio", "1");
for (var i = 0; i < Replicas; i++)
{
    var silo = builder
        .AddProject<Projects.OrleansPbft_SiloProgram>($"replica-{i}", launchProfileName: null)
        .WithArgs(
            "--config",
            Path.Combine(folder, $"replica-{i}"),
            "--Pbft:Silos:File=../silos.json",
            "--Pbft:Telemetry:SampleRatio=1"
        )
        .WithEnvironment("DOTNET_ENVIRONMENT", "Development") // faults on purpose are allowed
        .WithHttpEndpoint(FirstPort + i, isProxied: false)
        .WithHttpHealthCheck("/health/ready") // a put before that could be answered without this replica
        .WaitForCompletion(keys);
    puts.WaitFor(silo);
}

// Nothing here has HTTPS. Unless each resource says so, Aspire warns about the development certificate.
foreach (var resource in builder.Resources.OfType<ProjectResource>())
    builder.CreateResourceBuilder(resource).WithoutHttpsCertificate();

try
{
    await builder.Build().RunAsync();
}
finally
{
    temporary.Delete(recursive: true); // it holds private keys
}
