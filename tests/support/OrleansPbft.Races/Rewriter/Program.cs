// Rewrites the given assemblies in place, before Coyote's own rewriter does.
using Mono.Cecil;
using OrleansPbft.Races.Rewriter;

using var own = ModuleDefinition.ReadModule(typeof(Substitutes).Assembly.Location);
foreach (var path in args)
{
    using var resolver = new DefaultAssemblyResolver();
    resolver.AddSearchDirectory(Path.GetDirectoryName(path));
    using var module = ModuleDefinition.ReadModule(path, new() { ReadWrite = true, AssemblyResolver = resolver });
    new ModuleRewriter(module, own.GetType(typeof(Substitutes).FullName)).Rewrite();
    module.Write();
}
