// Under Wine 8, .NET cannot make or import P-256 keys (NTE_NOT_SUPPORTED). This program redirects the key factories in
// a private copy of .NET to Bouncy Castle, so the programs under test stay as they were built.
using System.Reflection;
using System.Text.Json.Nodes;
using Mono.Cecil;
using Mono.Cecil.Cil;
using OrleansPbft.WineShim;

if (args is not [var framework])
    throw new ArgumentException("Give one folder: shared/Microsoft.NETCore.App/VERSION in a private copy of .NET.");

RedirectKeyFactories();
AddToFramework(typeof(KeyFactories).Assembly);
AddToFramework(typeof(Org.BouncyCastle.Math.BigInteger).Assembly);

void RedirectKeyFactories()
{
    var path = Path.Combine(framework, "System.Security.Cryptography.dll");
    using var module = ModuleDefinition.ReadModule(path, new() { InMemory = true });
    foreach (var replacement in typeof(KeyFactories).GetMethods(BindingFlags.Public | BindingFlags.Static))
    {
        var signature = replacement.GetParameters().Select(static parameter => parameter.ParameterType.Name).ToArray();
        var original = module
            .GetType(replacement.ReturnType.FullName)
            .Methods.Single(method =>
                method.Name == "Create"
                && method.Parameters.Select(static parameter => parameter.ParameterType.Name).SequenceEqual(signature)
            );
        original.Body = new(original);
        var code = original.Body.GetILProcessor();
        foreach (var parameter in original.Parameters)
            code.Emit(OpCodes.Ldarg, parameter);
        code.Emit(OpCodes.Call, module.ImportReference(replacement));
        code.Emit(OpCodes.Ret);
    }

    module.Attributes = ModuleAttributes.ILOnly; // Cecil cannot write the precompiled code
    module.Write(path);
}

// .NET loads only those files of a framework that its deps.json lists.
void AddToFramework(Assembly assembly)
{
    var name = Path.GetFileName(assembly.Location);
    File.Copy(assembly.Location, Path.Combine(framework, name));

    var path = Path.Combine(framework, "Microsoft.NETCore.App.deps.json");
    var manifest = JsonNode.Parse(File.ReadAllText(path))!;
    var target = manifest["targets"]![(string)manifest["runtimeTarget"]!["name"]!]!;
    target.AsObject().Single().Value!["runtime"]![name] = new JsonObject();
    File.WriteAllText(path, manifest.ToJsonString());
}
